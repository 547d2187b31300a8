using Granary.Api.Membership;
using Granary.Hosting.NamedStores.Routing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;

namespace Granary.Hosting.NamedStores.Replicas;

/// <summary>A named store's members as its clients see them: its replicas, with the store's own URLs. They are read-only.</summary>
internal sealed class NamedStoreMembers(ClusterMembers members, StoreCatalog catalog, ulong storeId) : IMembers
{
    public int Version => members.Version;

    public int? HeldVersion => members.HeldVersion;

    public IEnumerable<string> Warnings => members.Warnings;

    public IReadOnlyList<RegisteredMember> LastKnown => members.LastKnown;

    // With the hosts' own URLs, a client that syncs its endpoints would move to the default store.
    public async Task<IReadOnlyList<Member>> List(bool mustBeCurrent)
    {
        var listed = await members.List(mustBeCurrent);
        var state = catalog.State;
        var store = state.FindStore(storeId);
        foreach (var member in listed)
        {
            member.ClientURLs.Clear();
            if (store?.Find(member.ID) is { } replica && state.Find(replica.Host) is { } host)
            {
                member.ClientURLs.Add(store.AdvertisedUrls.Count > 0 ? store.AdvertisedUrls : StoreUrls.At(host, store));
            }
        }

        return listed;
    }

    public Task<IReadOnlyList<(ulong Id, long Index)>> AppliedIndexes(CancellationToken cancellationToken) =>
        members.AppliedIndexes(cancellationToken);

    public Task TransferLeadership(ulong id, CancellationToken cancellationToken) => members.TransferLeadership(id, cancellationToken);

    public Task<Member> Add(IReadOnlyList<string> peerUrls, bool isLearner) => throw Refusal();

    public Task SetPeerUrls(ulong id, IReadOnlyList<string> peerUrls, Caller caller) => throw Refusal();

    public Task Promote(ulong id, CancellationToken cancellationToken) => throw Refusal();

    public Task Remove(ulong id) => throw Refusal();

    private static EtcdException Refusal() =>
        CatalogErrors.Refused("the members of a named store are changed at the default store, with `granary store move`");
}
