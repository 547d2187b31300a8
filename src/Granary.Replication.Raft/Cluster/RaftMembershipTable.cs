using System.Globalization;
using System.Net;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Orleans' membership table, as a part of the cluster state. As the contract requires, a row changes only together with the table version.</summary>
/// <remarks>
/// Silos write no heartbeats, which would be log entries. A silo is dead when its member has a new process or was removed. Only with
/// <see cref="RaftEngineOptions.FailsOverGrains"/> is an unreachable one declared dead too, and never while the leader reaches its member.
/// </remarks>
internal sealed partial class RaftMembershipTable : IMembershipTable
{
    private readonly ulong _memberId;
    private readonly RaftEngineOptions _engine;
    private readonly ClusterStateClient _state;
    private readonly PeerClient _client;
    private readonly Task _registered;
    private readonly ILogger _logger;
    private readonly string _silo;
    private readonly IPEndPoint _endpoint;
    private readonly CancellationToken _stopping;
    private bool _hasFailedWhileStopping;

    public RaftMembershipTable(
        ulong memberId,
        RaftEngineOptions engine,
        ClusterStateClient state,
        ClusterView view,
        PeerClient client,
        Task registered,
        ILocalSiloDetails silo,
        IOptions<ClusterMembershipOptions> options,
        IHostApplicationLifetime lifetime,
        ILogger logger)
    {
        _memberId = memberId;
        _engine = engine;
        _state = state;
        _client = client;
        _registered = registered;
        _stopping = lifetime.ApplicationStopping;
        _logger = logger;
        _silo = silo.SiloAddress.ToParsableString();
        _endpoint = silo.SiloAddress.Endpoint;

        // A member of another release may not learn of changes from the log. Placing an application's grains needs them without delay.
        options.Value.UseLivenessGossip &= engine.FailsOverGrains
            || view.Known.Members.Any(row => row.HasStarted() && row.Release != engine.Release);

        // Orleans retries each status update of a stopping silo for as long as it would retry a join, and ignores the host's shutdown timeout.
        _stopping.Register(() => options.Value.MaxJoinAttemptTime = TimeSpan.FromMilliseconds(100));
    }

    public Task InitializeMembershipTable(bool tryInitTableVersion) => InitializeMembershipTableAsync(tryInitTableVersion, CancellationToken.None);

    public async Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken)
    {
        // A process that the cluster refuses must not retire the member's silo.
        await _registered.WaitAsync(cancellationToken);
        while (_engine.FailsOverGrains)
        {
            try
            {
                await RetireDeadSilos(cancellationToken);
                return;
            }
            catch (EngineUnavailableException)
            {
                cancellationToken.ThrowIfCancellationRequested();
            }
        }
    }

    public Task DeleteMembershipTableEntries(string clusterId) =>
        Run(timeout => _state.Change(static (next, _) => next.Silos.Clear(), timeout));

    public Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate) => Run(timeout => _state.Change(
        (next, _) => next.Silos.Where(row => row.Status == (int)SiloStatus.Dead && row.ChangedAt < beforeDate.UtcTicks).ToList().ForEach(row => next.Silos.Remove(row)), timeout));

    public Task<MembershipTableData> ReadRow(SiloAddress key) => Read(row => row.Address == key.ToParsableString());

    public Task<MembershipTableData> ReadAll() => Read(static _ => true);

    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion) => Write(entry, etag: null, tableVersion);

    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) => Write(entry, etag, tableVersion);

    public Task UpdateIAmAlive(MembershipEntry entry) => Task.CompletedTask;

    [LoggerMessage(33, LogLevel.Information, "The cluster has no leader, so this member may stop without notifying the other silos.")]
    private static partial void LogLeavesSilently(ILogger logger);

    private static string Etag(int version) => version.ToString(CultureInfo.InvariantCulture);

    private static MembershipEntry Decode(SiloRow row) => new()
    {
        SiloAddress = SiloAddress.FromParsableString(row.Address),
        Status = (SiloStatus)row.Status,
        HostName = row.HostName,
        SiloName = row.SiloName,
        RoleName = row.RoleName,
        ProxyPort = row.ProxyPort,
        UpdateZone = row.UpdateZone,
        StartTime = new DateTime(row.StartedAt, DateTimeKind.Utc),
        IAmAliveTime = row.Status == (int)SiloStatus.Dead ? new DateTime(row.ChangedAt, DateTimeKind.Utc) : DateTime.UtcNow,
        SuspectTimes = [.. row.Suspicions.Select(static one => Tuple.Create(SiloAddress.FromParsableString(one.By), new DateTime(one.At, DateTimeKind.Utc)))],
    };

    private static void Encode(MembershipEntry entry, SiloRow row)
    {
        row.Status = (int)entry.Status;
        row.ProxyPort = entry.ProxyPort;
        row.UpdateZone = entry.UpdateZone;
        row.StartedAt = entry.StartTime.Ticks;
        row.ChangedAt = DateTime.UtcNow.Ticks;
        row.HostName = entry.HostName ?? "";
        row.SiloName = entry.SiloName ?? "";
        row.RoleName = entry.RoleName ?? "";
        row.Suspicions.Clear();
        row.Suspicions.Add(entry.SuspectTimes?.Select(static one => new SiloRow.Types.Suspicion { By = one.Item1.ToParsableString(), At = one.Item2.Ticks }) ?? []);
    }

    private async Task<MembershipTableData> Read(Func<SiloRow, bool> isWanted)
    {
        var state = (await Run(_state.Read)).Cluster;
        return new MembershipTableData(
            [.. state.Silos.Where(isWanted).Select(static row => Tuple.Create(Decode(row), Etag(row.Version)))], new TableVersion(state.SiloTableVersion, Etag(state.SiloTableVersion)));
    }

    // After an unknown outcome this may report a conflict with its own write. Orleans then reads the table again.
    private async Task<bool> Write(MembershipEntry entry, string? etag, TableVersion version)
    {
        var address = entry.SiloAddress.ToParsableString();
        var isWritten = false;
        await Run(timeout => _state.Change(
            (next, current) =>
            {
                var row = next.Silos.FirstOrDefault(row => row.Address == address);
                isWritten = Etag(next.SiloTableVersion) == version.VersionEtag && (row is null ? null : Etag(row.Version)) == etag;

                // Only this member's link to the other has failed.
                var isOfActiveMember = row is not null && current.Active.Contains(row.MemberId);
                isWritten &= !(entry.Status == SiloStatus.Dead && isOfActiveMember && !entry.SiloAddress.Endpoint.Equals(_endpoint));
                if (isWritten)
                {
                    if (row is null)
                    {
                        next.Silos.Add(row = new SiloRow { Address = address, MemberId = _memberId });
                    }

                    Encode(entry, row);
                    row.Version = next.SiloTableVersion = version.Version;
                }
            },
            timeout));
        return isWritten;
    }

    /// <summary>A stopping server waits briefly for a leader, and after one failure it tries only if it knows one.</summary>
    private async Task<T> Run<T>(Func<TimeSpan?, Task<T>> work)
    {
        var isStopping = _stopping.IsCancellationRequested;
        try
        {
            var stopTimeout = _hasFailedWhileStopping && !_state.KnowsLeader ? TimeSpan.Zero : TimeSpan.FromSeconds(1);
            return await work(isStopping ? stopTimeout : null);
        }
        catch (EngineUnavailableException) when (isStopping)
        {
            if (!Interlocked.Exchange(ref _hasFailedWhileStopping, true))
            {
                LogLeavesSilently(_logger);
            }

            throw;
        }
    }

    // An application may call grains as soon as its silo has started, and Orleans takes many seconds to evict a dead one. A silo is
    // certainly dead if its member now has another.
    // If its member responds neither to this one nor to the leader, it is at worst cut off, and starts a new silo when it returns.
    private async Task RetireDeadSilos(CancellationToken cancellationToken)
    {
        var times = _engine.Times;
        var clock = _engine.Clock;
        for (var start = clock.GetTimestamp(); ; await Task.Delay(times.HeartbeatInterval, clock, cancellationToken))
        {
            var current = await _state.Read();
            var silos = await Task.WhenAll(current.Cluster.Silos.Where(row => row.Status != (int)SiloStatus.Dead && row.Address != _silo).Select(async row =>
                (row.Address, row.MemberId,
                    Running: row.MemberId == _memberId ? _silo : (await _client.StatusOf(row.MemberId, cancellationToken))?.Silo)));
            var dead = silos.Where(silo => silo.Running is null ? !current.Active.Contains(silo.MemberId) : silo.Running != silo.Address).Select(static silo => silo.Address).ToHashSet();
            await _state.Change((next, _) => next.RetireSilos(row => dead.Contains(row.Address)));
            if (silos.All(silo => silo.Running is not null || dead.Contains(silo.Address))
                || clock.GetElapsedTime(start) > 2 * times.ElectionTimeout)
            {
                return;
            }
        }
    }
}
