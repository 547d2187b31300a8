using Granary.Api.Routing;
using Granary.Grains.Replication;
using Granary.Hosting.Configuration;
using Granary.Hosting.Membership;
using Granary.Mvcc.Errors;
using Granary.Replication.Postgres;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Orleans.Runtime;

namespace Granary.Api.Services;

/// <summary>The members of the cluster: this one alone, or those in the database that they share.</summary>
internal sealed class Members(
    Replica replica, LocalMember member, ILeadership leadership, ServerOptions options, PostgresDatabase? database = null, MemberDirectory? directory = null, OtherReplicas? replicas = null)
{
    // The fraction of the log that a learner must have applied to be promoted, as in etcd.
    private const double InSync = 0.9;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RefreshTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Whether others can be members too.</summary>
    public bool AreShared => database is not null;

    /// <param name="mustBeNew">False if the last known list is acceptable while the database is unavailable or slow.</param>
    /// <exception cref="EtcdException">The list must be new, and the database is unavailable.</exception>
    public async Task<IReadOnlyList<Protos.Member>> List(bool mustBeNew)
    {
        if (directory is null)
        {
            return [Self];
        }

        if (mustBeNew)
        {
            return [.. (await Do(directory.Refresh)).Select(AsEtcd)];
        }

        if (leadership.IsLeaderAlive)
        {
            await ((Task)Do(directory.Refresh).WaitAsync(RefreshTimeout)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return [.. directory.LastKnown.Select(AsEtcd)];
    }

    /// <summary>Adds a member that is yet to be started, with one of its peer URLs.</summary>
    /// <exception cref="EtcdException">Another one has one of the URLs, there are too many learners, or the database cannot be reached.</exception>
    public async Task<Protos.Member> Add(IReadOnlyList<string> urls, bool isLearner) => AsEtcd(await Do(session => PostgresMembers.Add(session, database!, urls, isLearner ? options.MaxLearners : null)));

    /// <summary>Changes the peer URLs of a member.</summary>
    /// <exception cref="EtcdException">There is no such member, another one has one of the URLs, or the database cannot be reached.</exception>
    public Task SetPeerUrls(ulong id, IReadOnlyList<string> urls) => Do(session => PostgresMembers.SetPeerUrls(session, database!, id, urls));

    /// <summary>Promotes a learner, so that it can become the leader, if it has nearly caught up with this member.</summary>
    /// <exception cref="EtcdException">There is no such learner, it does not keep up, or the database cannot be reached.</exception>
    public async Task Promote(ulong id, CancellationToken cancellationToken)
    {
        if (database is null)
        {
            throw OfOnlyMember(id, EtcdError.MemberNotLearner);
        }

        var learner = (await Do(session => PostgresMembers.Read(session, database))).FirstOrDefault(one => one.Id == id && one.IsLearner);
        EtcdException.ThrowIf(learner is null || await KeepsUp(learner, cancellationToken) ? null : EtcdError.LearnerNotReady);
        await Do(session => PostgresMembers.Promote(session, database, id));
    }

    /// <summary>Whether a member can become the leader immediately: it is running, is not a learner, and has disk space.</summary>
    /// <exception cref="EtcdException">There is no such member, it is a learner or was never started, or the database cannot be reached.</exception>
    public async Task<bool> CanLead(ulong id, CancellationToken cancellationToken)
    {
        var candidate = database is null ? null : (await Do(session => PostgresMembers.Read(session, database))).FirstOrDefault(one => one.Id == id && !one.IsLearner && one.Name.Length > 0);
        return candidate is null
            ? throw new EtcdException(EtcdError.BadLeaderTransferee)
            : await replicas!.Ask(candidate.Silo, static (replica, token) => replica.Successor(token), WaitTimeout, cancellationToken) == id;
    }

    /// <summary>Removes a member. It can no longer be the leader, and exits as soon as it notices.</summary>
    /// <exception cref="EtcdException">There is no such member, no remaining member could be the leader, or the database cannot be reached.</exception>
    public Task Remove(ulong id) =>
        database is null ? throw OfOnlyMember(id, EtcdError.NotEnoughStartedMembers) : Do(session => PostgresMembers.Remove(session, database, id));

    private Protos.Member Self => new()
    {
        ID = member.Id,
        Name = options.Name,
        PeerURLs = { replica.State.PeerUrls ?? options.AdvertisedPeerUrls },
        ClientURLs = { options.AdvertiseClientUrls },
    };

    private static Protos.Member AsEtcd(PostgresMember one) => new() { ID = one.Id, Name = one.Name, PeerURLs = { one.PeerUrls }, ClientURLs = { one.ClientUrls }, IsLearner = one.IsLearner };

    private EtcdException OfOnlyMember(ulong id, EtcdError error) => new(id == member.Id ? error : EtcdError.MemberNotFound);

    private async Task<bool> KeepsUp(PostgresMember learner, CancellationToken cancellationToken) =>
        learner.Silo.Length > 0
        && await replicas!.Ask<long?>(learner.Silo, static async (replica, token) => await replica.AppliedIndex(token), WaitTimeout, cancellationToken) >= InSync * replica.State.AppliedIndex;

    private async Task<T> Do<T>(Func<PostgresSession, T> work)
    {
        try
        {
            return await database!.Run(work);
        }
        catch (Exception exception) when (PostgresErrors.IsTransient(exception))
        {
            throw new EtcdException(EtcdError.Timeout);
        }
    }
}
