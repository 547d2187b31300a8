namespace Granary.Server;

/// <summary>Options for the in-cluster client.</summary>
public sealed class InClusterClientOptions
{
    // The longest delay that timers accept.
    private static readonly TimeSpan LongestTimeout = TimeSpan.FromMilliseconds(int.MaxValue);

    /// <summary>
    /// The user whose permissions apply when authentication is enabled. If null, calls run as the server itself and are unrestricted.
    /// </summary>
    public string? UserName { get; set; }

    /// <summary>The timeout of a call, including retries. The default is 10 seconds.</summary>
    public TimeSpan CallTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <exception cref="ArgumentException">An option is invalid. The message names it.</exception>
    internal void Validate()
    {
        if (CallTimeout <= TimeSpan.Zero || CallTimeout > LongestTimeout)
        {
            throw new ArgumentException($"{nameof(CallTimeout)} is {CallTimeout}: it must be greater than zero and at most {LongestTimeout}.");
        }
    }
}
