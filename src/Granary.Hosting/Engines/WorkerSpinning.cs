using Granary.Settings;

namespace Granary.Hosting.Engines;

/// <summary>Decides whether an idle worker of the thread pool spins before it sleeps.</summary>
/// <remarks>
/// Spinning saves a single server's lone client two wake-ups for each write. A Raft member's writes wait for other members for longer than
/// a worker spins, and its workers would also spin after each heartbeat of each store. The runtime reads the setting once, when the first
/// work is queued, and <c>DOTNET_ThreadPool_UnfairSemaphoreSpinLimit</c> takes precedence.
/// </remarks>
internal static class WorkerSpinning
{
    private const string Setting = "System.Threading.ThreadPool.UnfairSemaphoreSpinLimit";

    /// <summary>Whether this process is the <c>granary</c> program. An embedding application keeps its settings.</summary>
    public static bool IsOwnProcess { get; set; }

    public static bool IsOff { get; private set; }

    /// <summary>Has no effect once the thread pool has been used.</summary>
    public static void Configure(ServerOptions options)
    {
        if (IsOwnProcess && ThreadPool.ThreadCount == 0 && options.Engine == Engine.Raft)
        {
            AppContext.SetData(Setting, "0");
            IsOff = true;
        }
    }
}
