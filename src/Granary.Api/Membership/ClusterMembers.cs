using Granary.Grains.Replication;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication.Engines;
using Granary.Replication.Transitions;
using Granary.Storage.Replicas;

namespace Granary.Api.Membership;

/// <summary>The membership of a cluster, as its engine's registry records it.</summary>
internal sealed class ClusterMembers(Replica replica, RoleLoop roles, IMemberRegistry registry, MemberDirectory directory, OtherReplicas replicas, ApiOptions options) : IMembers
{
    // The fraction of the log that a learner must have applied to be promoted, as in etcd.
    private const double InSync = 0.9;

    private static readonly TimeSpan ReplicaTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RefreshTimeout = TimeSpan.FromSeconds(1);

    public int Version => registry.Version;

    public int? HeldVersion => options.HoldsUpgrade ? registry.Version : null;

    public IEnumerable<string> Warnings => registry.Warnings;

    public IReadOnlyList<RegisteredMember> LastKnown => directory.LastKnown;

    public IMemberRegistry Registry => registry;

    public async Task<IReadOnlyList<Member>> List(bool mustBeCurrent)
    {
        if (mustBeCurrent)
        {
            return [.. (await EngineErrors.Map(directory.Refresh())).Select(AsEtcd)];
        }

        if (roles.Leadership.IsLeaderAlive)
        {
            await ((Task)directory.Refresh().WaitAsync(RefreshTimeout)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return [.. directory.LastKnown.Select(AsEtcd)];
    }

    public async Task<IReadOnlyList<(ulong Id, long Index)>> AppliedIndexes(CancellationToken cancellationToken)
    {
        var responses = await Task.WhenAll(directory.LastKnown.Select(async member => (member.Id, Index: await AppliedIndex(member, cancellationToken))));
        return [.. responses.Where(static response => response.Index is not null).Select(static response => (response.Id, response.Index!.Value))];
    }

    public async Task<Member> Add(IReadOnlyList<string> peerUrls, bool isLearner) =>
        AsEtcd(await EngineErrors.Map(registry.Add(peerUrls, isLearner ? options.MaxLearners : null)));

    public Task SetPeerUrls(ulong id, IReadOnlyList<string> peerUrls, Caller caller) =>
        EngineErrors.Map(registry.SetPeerUrls(id, peerUrls));

    public async Task Promote(ulong id, CancellationToken cancellationToken)
    {
        var learner = (await EngineErrors.Map(registry.List())).FirstOrDefault(member => member.Id == id && member.IsLearner);
        EtcdException.ThrowIf(learner is null || await AppliedIndex(learner, cancellationToken) >= InSync * replica.State.AppliedIndex ? null : EtcdError.LearnerNotReady);
        await EngineErrors.Map(registry.Promote(id));
    }

    public Task Remove(ulong id) => EngineErrors.Map(registry.Remove(id));

    public async Task TransferLeadership(ulong id, CancellationToken cancellationToken)
    {
        var target = (await EngineErrors.Map(registry.List()))
            .FirstOrDefault(member => member.Id == id && !member.IsLearner && member.Silo.Length > 0)
            ?? throw new EtcdException(EtcdError.BadLeaderTransferee);

        // The leader resigns only for a member that is running and has disk space.
        var ready = await replicas.Invoke(
            target.Silo, static (replica, token) => replica.Successor(token), ReplicaTimeout, cancellationToken);
        EtcdException.ThrowIf(ready == id ? null : EtcdError.Timeout);
        await roles.TransferLeadership(id, cancellationToken);
    }

    private static Member AsEtcd(RegisteredMember member) =>
        new() { ID = member.Id, Name = member.Name, PeerURLs = { member.PeerUrls }, ClientURLs = { member.ClientUrls }, IsLearner = member.IsLearner };

    private async Task<long?> AppliedIndex(RegisteredMember member, CancellationToken cancellationToken) => member.Silo.Length == 0
        ? null
        : await replicas.Invoke<long?>(
            member.Silo, static async (replica, token) => await replica.AppliedIndex(token), ReplicaTimeout, cancellationToken);
}
