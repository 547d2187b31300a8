using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Routing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;

namespace Granary.Api.Health;

/// <summary>Determines this server's health: its alarms, and whether it can read and write.</summary>
internal sealed class HealthProbe(
    Replica replica, ICommitLog log, ILeadership leadership, Alarms alarms, Keyspace keyspace, RequestDeadlines deadlines,
    ApiOptions options, IHostApplicationLifetime lifetime, TimeProvider time) : IHealthProbe
{
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(5);

    private static readonly ByteString ProbedKey = ByteString.CopyFromUtf8("health");

    // A range, though there is only one key in it: a key alone would be read without a grain.
    private static readonly ByteString AfterProbedKey = KeyRange.Successor(ProbedKey);

    /// <summary>Why writes are no longer possible (the log or the store failed, or the server is stopping), or null.</summary>
    public string? Failure =>
        log.Failure ?? replica.Store.Failure ?? (lifetime.ApplicationStopping.IsCancellationRequested ? EtcdError.Stopped.Text : null);

    /// <summary>Whether there is a leader to order writes.</summary>
    public bool HasLeader => Failure is null && leadership.IsLeaderAlive;

    public IReadOnlyList<HealthCheck> Checks =>
    [
        new("serializable_read", IsLiveness: true, token => Read(serializable: true, token)),
        new("data_corruption", IsLiveness: false, _ => new(replica.State.HasAlarm(AlarmType.Corrupt) ? "alarm activated: CORRUPT" : null)),
        new("linearizable_read", IsLiveness: false, async token => Failure ?? await Read(serializable: false, token)),
        new("non_learner", IsLiveness: false, _ => new(leadership.IsLearner && !options.IsReadReplica ? "not a voting member" : null)),
    ];

    public async ValueTask<string?> Diagnose(IReadOnlyList<string?> excludedAlarms, bool serializable, CancellationToken cancellationToken)
    {
        foreach (var alarm in alarms.Active().Select(static active => active.Alarm))
        {
            var name = alarm switch { AlarmType.Nospace => "NOSPACE", AlarmType.Corrupt => "CORRUPT", _ => "UNKNOWN" };
            if (!excludedAlarms.Contains(name))
            {
                return $"ALARM {name}";
            }
        }

        return !serializable && !HasLeader ? "RAFT NO LEADER"
            : await Read(serializable, cancellationToken) is { } error ? $"RANGE ERROR:{error}"
            : null;
    }

    /// <summary>Reads a key; returns the reason for a failure, or null.</summary>
    public async ValueTask<string?> Read(bool serializable, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(ReadTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            var request = new RangeRequest { Key = ProbedKey, RangeEnd = AfterProbedKey, Serializable = serializable, Limit = 1 };
            await deadlines.Run(deadline => keyspace.Range(request, Caller.Server, deadline), either.Token);
            return null;
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested)
        {
            return EtcdError.Timeout.Text;
        }
        catch (Exception exception) when (exception is not OperationCanceledException)
        {
            return exception.Message;
        }
    }
}
