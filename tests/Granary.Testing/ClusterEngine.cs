namespace Granary.Testing;

/// <summary>The engine of a Granary cluster.</summary>
public enum ClusterEngine
{
    Raft,
    Postgres,
}
