namespace Granary.TestSupport;

/// <summary>The engine of a Granary cluster.</summary>
public enum ClusterEngine
{
    Raft,
    Postgres,
}
