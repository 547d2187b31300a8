using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Stores;

/// <summary>This member's access to the catalog of named stores, and to the other hosts, through the default store's engine.</summary>
[SuppressMessage("Design", "CA1001", Justification = "Changes may arrive after a stop, and the semaphore has no wait handle.")]
internal sealed class StoreCatalog(RaftEngine engine)
{
    private static readonly TimeSpan ReportTimeout = TimeSpan.FromSeconds(2);

    private readonly RaftMember _member = engine.Member;
    private readonly FailureClocks _failures = new(engine.Member.Options.Clock);

    // By member, the last state that it has confirmed to this one.
    private readonly ConcurrentDictionary<ulong, long> _enforced = new();

    // Concurrent changes would conflict, and each conflict costs two transfers of the whole state.
    private readonly SemaphoreSlim _changing = new(1);

    /// <summary>This member's ID.</summary>
    public ulong Host => _member.Id;

    public bool IsLeader => _member.RaftLeader.Won is not null;

    /// <summary>The local copy, which must not be modified. It was current when this member registered, and never moves back.</summary>
    public ClusterState State => _member.View.Known;

    public Task NextChange => _member.View.NextChange;

    /// <summary>The URLs to try for another member.</summary>
    public IReadOnlyList<string> PeerUrlsOf(ulong host) => _member.Gate.UrlsOf(host);

    /// <summary>Whether another member has recently probed this one.</summary>
    public bool IsReachedBy(ulong host) => _member.IsProbedBy(host);

    /// <inheritdoc cref="ClusterStateClient.Read(TimeSpan?)"/>
    public Task<StateResult> Read(TimeSpan? timeout = null) => _member.State.Read(timeout);

    /// <summary>Edits the catalog. The edit is repeated after a conflict or an unknown outcome, so it may find its own change.</summary>
    /// <inheritdoc cref="ClusterStateClient.Read(TimeSpan?)" path="/exception"/>
    public Task<ClusterState> Change(Action<CatalogEdit> edit, CancellationToken cancellationToken) =>
        Change(observed: null, edit, cancellationToken);

    /// <summary>Edits the catalog with the result of a survey, which every edit that plans replicas needs.</summary>
    /// <inheritdoc cref="ClusterStateClient.Read(TimeSpan?)" path="/exception"/>
    public Task<ClusterState> Change(MemberObservations? observed, Action<CatalogEdit> edit, CancellationToken cancellationToken) =>
        ChangeInTurn(observed, edit, cancellationToken).WaitAsync(cancellationToken);

    /// <inheritdoc cref="ClusterView.Learn"/>
    public void Learn(ClusterState? state) => _member.View.Learn(state);

    /// <summary>Asks all members for their reports, and sends the catalog to those that lack the last change of a store's access.</summary>
    /// <param name="port">A port that the members should try to bind; 0 for none.</param>
    public async Task<MemberObservations> Survey(int port, CancellationToken cancellationToken)
    {
        var state = State;
        var hosts = state.Members.Where(static row => row.Hosting is not null).Select(static row => row.Id).ToList();
        var responses = await Task.WhenAll(hosts.Select(host => Survey(host, state, port, cancellationToken)));
        var reports = hosts.Zip(responses).Where(static one => one.Second is not null)
            .ToDictionary(static one => one.First, static one => one.Second!);
        var outdated = hosts.FindAll(host => _enforced.GetValueOrDefault(host) < state.AccessSequence && !state.Find(host)!.IsWitness);
        var downtimes = _failures.Record(state, new MemberObservations(reports), engine.HasLeader);
        return new MemberObservations(reports) { Downtimes = downtimes, Outdated = outdated };
    }

    /// <summary>Returns null unless the member responds within the election timeout. An earlier release responds without a body.</summary>
    public Task<PeerResponse?> Probe(ulong host, RelayProbe probe) =>
        _member.Client.TryCall(host, new PeerRequest { Relay = probe }, _member.Options.Times.ElectionTimeout, CancellationToken.None);

    /// <summary>Opens a connection on which a member serves a client. Returns null if it does not.</summary>
    public async Task<PeerConnection?> Relay(ulong host, RelayedClient client, CancellationToken cancellationToken)
    {
        var hello = _member.Gate.NewHello();
        hello.Relay = client;
        foreach (var url in _member.Gate.UrlsOf(host))
        {
            using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            deadline.CancelAfter(_member.Options.Times.ElectionTimeout);
            try
            {
                var connection = await PeerConnection.Connect(url, hello, _member.Gate.Security, deadline.Token);
                if (connection.Remote.Refusal == Refusal.None && connection.Remote.MemberId == host)
                {
                    return connection;
                }

                connection.Dispose();
            }
            catch (Exception exception) when (PeerConnection.IsFailure(exception))
            {
                // The engine's own probes report an unreachable member.
            }
        }

        return null;
    }

    private async Task<HostReport?> Survey(ulong host, ClusterState state, int port, CancellationToken cancellationToken)
    {
        var report = await ReportOf(host, new HostRequest { Port = port }, cancellationToken);
        if (report is { HasEnforcedSequence: true } && report.EnforcedSequence < state.AccessSequence)
        {
            report = await ReportOf(host, new HostRequest { Port = port, Cluster = state }, cancellationToken) ?? report;
        }

        if (report is not null)
        {
            // A member of an earlier release confirms nothing.
            _enforced.AddOrUpdate(host, report.EnforcedSequence, (_, earlier) => Math.Max(earlier, report.EnforcedSequence));
        }

        return report;
    }

    // Null if the member does not respond, or is still starting.
    private async Task<HostReport?> ReportOf(ulong host, HostRequest request, CancellationToken cancellationToken) => host == Host
        ? _member.Port.Hosting?.Report(request)
        : (await _member.Client.TryCall(host, new PeerRequest { Host = request }, ReportTimeout, cancellationToken))?.Host;

    private async Task<ClusterState> ChangeInTurn(
        MemberObservations? observed, Action<CatalogEdit> edit, CancellationToken cancellationToken)
    {
        if (!await _changing.WaitAsync(_member.Options.Times.RequestTimeout, cancellationToken))
        {
            throw new EngineUnavailableException("the default store has no leader, or it does not respond");
        }

        try
        {
            return await _member.State.Change(Edit, observed: observed);
        }
        finally
        {
            _changing.Release();
        }

        void Edit(ClusterState next, StateResult current)
        {
            var editing = new CatalogEdit(next, observed ?? MemberObservations.OfLeader(current));
            edit(editing);
            editing.Advance();
        }
    }
}
