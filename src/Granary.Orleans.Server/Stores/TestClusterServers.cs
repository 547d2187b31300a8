namespace Granary.Orleans.Server.Stores;

/// <summary>Gives all silos of an Orleans test cluster the same server. It is thread-safe.</summary>
internal static class TestClusterServers
{
    // A test may restart its only silo, and expects the state to survive.
    private static readonly TimeSpan Linger = TimeSpan.FromSeconds(15);

    private static readonly Dictionary<string, (SupervisedServer Server, int Silos)> ByCluster = [];

    public static SupervisedServer Acquire(string clusterId, Func<SupervisedServer> start)
    {
        lock (ByCluster)
        {
            var (server, silos) = ByCluster.TryGetValue(clusterId, out var shared) ? shared : (start(), 0);
            ByCluster[clusterId] = (server, silos + 1);
            return server;
        }
    }

    /// <summary>Stops the server if it has no silo left: immediately if its data is on disk, and otherwise a little later.</summary>
    public static Task Release(string clusterId, bool isDurable)
    {
        var releasing = ReleaseAfter(isDurable ? TimeSpan.Zero : Linger, clusterId);
        return isDurable ? releasing : Task.CompletedTask;
    }

    private static async Task ReleaseAfter(TimeSpan delay, string clusterId)
    {
        await Task.Delay(delay);
        (SupervisedServer Server, int Silos) shared;
        lock (ByCluster)
        {
            ByCluster.Remove(clusterId, out shared);
            if (shared.Silos > 1)
            {
                ByCluster[clusterId] = (shared.Server, shared.Silos - 1);
                return;
            }
        }

        await shared.Server.DisposeAsync();
    }
}
