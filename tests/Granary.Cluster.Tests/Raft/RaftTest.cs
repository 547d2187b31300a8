namespace Granary.Cluster.Tests.Raft;

/// <summary>The base of tests of a Raft cluster.</summary>
public abstract class RaftTest : GroupTest
{
    /// <summary>Creates a group without members. Its election timeout is long enough that a busy machine causes no election.</summary>
    protected RaftGroup NewGroup(params string[] flags) => NewGroup(Product.Granary, flags);

    protected RaftGroup NewGroup(Product product, params string[] flags) =>
        Own(new RaftGroup(product, ["--election-timeout=3000", .. flags]) { HasWires = true });

    protected async Task<RaftGroup> Found(int size, params string[] flags)
    {
        var group = NewGroup(flags);
        await group.Found(size, Cancellation);
        return group;
    }
}
