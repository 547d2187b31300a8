namespace Granary.Orleans.Client;

/// <summary>Options for the client that reaches the store through grain calls.</summary>
public sealed class GrainCallClientOptions
{
    /// <summary>
    /// The user whose permissions apply when authentication is enabled. If null, calls are unrestricted. The server does not verify the name, because it
    /// trusts every process that its gateway accepts.
    /// </summary>
    public string? UserName { get; set; }

    /// <summary>The timeout of a call, including retries. It replaces Orleans' response timeout. The default is 10 seconds.</summary>
    public TimeSpan CallTimeout { get; set; } = TimeSpan.FromSeconds(10);
}
