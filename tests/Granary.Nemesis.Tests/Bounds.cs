namespace Granary.Nemesis.Tests;

/// <summary>The limits within which things must happen. docs/concepts/guarantees.md states them; change the two together.</summary>
internal static class Bounds
{
    /// <summary>The anonymous memory of a member whose heap is limited to 384 MiB.</summary>
    public const long MemoryBytes = 512 << 20;

    /// <summary>A call ends within this time, not counting the time for which its member is paused.</summary>
    public static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(14);

    /// <summary>The same as the load observes it, on CPUs that it shares with the members.</summary>
    public static readonly TimeSpan Call = RequestTimeout + TimeSpan.FromSeconds(3);

    /// <summary>A watch at a healthy member delivers an event within this time after the write was acknowledged.</summary>
    public static readonly TimeSpan Delivery = TimeSpan.FromSeconds(10);

    /// <summary>An abandoned lease expires once one leader has served writes for its TTL and this time.</summary>
    public static readonly TimeSpan Expiry = TimeSpan.FromSeconds(10);

    /// <summary>A member exits within this time after SIGTERM.</summary>
    public static readonly TimeSpan Shutdown = TimeSpan.FromSeconds(20);

    /// <summary>The members that were down are ready within this time, even if they have to be replaced or to load a snapshot.</summary>
    public static readonly TimeSpan Restart = TimeSpan.FromSeconds(60);

    /// <summary>After a fault, the cluster accepts writes, and its members agree, within this time.</summary>
    public static readonly TimeSpan Convergence = TimeSpan.FromSeconds(30);
}
