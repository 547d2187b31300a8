namespace Granary.Server;

/// <summary>Options for the in-cluster client.</summary>
public sealed class InClusterClientOptions
{
    /// <summary>
    /// The user whose permissions apply when authentication is enabled. If null, calls run as the server itself and are unrestricted.
    /// </summary>
    public string? UserName { get; set; }

    /// <summary>The timeout of a call, including retries. The default is 10 seconds.</summary>
    public TimeSpan CallTimeout { get; set; } = TimeSpan.FromSeconds(10);
}
