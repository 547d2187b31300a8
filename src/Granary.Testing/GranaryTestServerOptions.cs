namespace Granary.Testing;

/// <summary>Options for a <see cref="GranaryTestServer"/>.</summary>
public sealed class GranaryTestServerOptions
{
    /// <summary>
    /// The clock of the leases, in the server and in its <see cref="GranaryTestServer.Client"/>. Advancing a fake clock past a lease's TTL expires the lease.
    /// Timeouts and all other timers use real time.
    /// </summary>
    public TimeProvider? TimeProvider { get; set; }

    /// <summary>Flags of the <c>granary</c> command by name, such as <c>["max-txn-ops"] = "512"</c>. They replace the test server's defaults.</summary>
    public IDictionary<string, string> Settings { get; } = new Dictionary<string, string>();
}
