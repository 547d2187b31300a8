namespace Granary.TestSupport;

/// <summary>How long a test waits for a condition. Only a failing test reaches these timeouts, even on a busy machine.</summary>
internal static class Timeouts
{
    /// <summary>For an operation that takes a few seconds at most.</summary>
    public static readonly TimeSpan Generous = TimeSpan.FromMinutes(1);

    /// <summary>For an operation that starts processes, waits for a failure detector, or moves much data.</summary>
    public static readonly TimeSpan Extended = TimeSpan.FromMinutes(3);
}
