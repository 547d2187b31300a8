namespace Granary.Replication.Engines;

/// <summary>The timing of leader election, for every engine.</summary>
public sealed record ClusterTimes
{
    /// <summary>How long a leader may go without a heartbeat before a follower takes over.</summary>
    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>How often the leader sends a heartbeat.</summary>
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>Whether the leader serves linearizable reads from its lease, which trusts its clock, without a round trip.</summary>
    public bool ReadsByLease { get; init; }

    /// <summary>How long after a leader's last heartbeat a member still expects a successor: three election timeouts, as in etcd.</summary>
    public TimeSpan FailoverTimeout => 3 * ElectionTimeout;

    /// <summary>The timeout of an engine's own request: five seconds plus two election timeouts, as in etcd.</summary>
    public TimeSpan RequestTimeout => TimeSpan.FromSeconds(5) + (2 * ElectionTimeout);

    /// <summary>The time within which a client's call ends. It allows for detecting one failure, and for another attempt.</summary>
    public TimeSpan ClientRequestTimeout => 2 * RequestTimeout;
}
