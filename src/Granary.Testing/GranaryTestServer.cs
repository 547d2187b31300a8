using Granary.Api.Calls;
using Granary.Api.Services;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Grains.Leases;
using Granary.Mvcc.Auth;
using Granary.Server;

namespace Granary.Testing;

/// <summary>A Granary server in the test's process. It keeps its data in memory, listens on a free loopback port, and logs only errors.</summary>
/// <example>
/// <code>
/// await using var server = await GranaryTestServer.StartAsync();
/// await server.Client.PutAsync("greeting", "hello");
/// </code>
/// </example>
public sealed class GranaryTestServer : IAsyncDisposable
{
    private const string AnyPort = "http://127.0.0.1:0";

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(2);

    private readonly GranaryHost _host;

    private GranaryTestServer(GranaryHost host, TimeProvider? leaseTime)
    {
        _host = host;
        Endpoint = host.ClientUrls[0];
        Client = new GranaryClient(new GrpcCalls(new GranaryClientOptions { Endpoints = { Endpoint } }, TimeProvider.System), TimeProvider.System, leaseTime);
    }

    /// <summary>The URL for any etcd client and for HTTP requests, such as <c>http://127.0.0.1:41213</c>. It is also a connection string.</summary>
    public string Endpoint { get; }

    /// <summary>A gRPC client of this server, without credentials. The server disposes of it.</summary>
    public IGranaryClient Client { get; }

    /// <summary>Starts a server with an empty store. Any number of servers can run in one process.</summary>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="cancellationToken">A token that cancels the startup.</param>
    /// <exception cref="InvalidOperationException">A setting is invalid, or the server cannot start. The message gives the cause.</exception>
    public static async Task<GranaryTestServer> StartAsync(GranaryTestServerOptions? options = null, CancellationToken cancellationToken = default)
    {
        options ??= new GranaryTestServerOptions();
        var settings = new Dictionary<string, string>(options.Settings);
        settings.TryAdd("engine", "memory");
        settings.TryAdd("log-level", "error");
        settings.TryAdd("listen-client-urls", AnyPort);
        settings.TryAdd("advertise-client-urls", settings["listen-client-urls"]);

        // The lowest cost, so that a test with authentication does not wait for password hashes.
        settings.TryAdd("bcrypt-cost", "4");

        var time = options.TimeProvider is { } simulated ? new SimulatedTime(simulated) : null;

        // On the thread pool, so that the server's tasks do not inherit the test framework's synchronization context.
        var host = await Task.Run(() => GranaryHost.Start(settings, AddClock, cancellationToken), cancellationToken).ConfigureAwait(false);
        try
        {
            return new GranaryTestServer(host, time);
        }
        catch
        {
            await host.DisposeAsync().ConfigureAwait(false);
            throw;
        }

        void AddClock(ISiloBuilder silo)
        {
            if (time is not null)
            {
                silo.Services.AddSingleton(new LeaseClock(time, IsSimulated: true));
            }
        }
    }

    /// <summary>
    /// Completes when every lease whose TTL has passed is revoked and its keys are deleted. Call it after advancing
    /// <see cref="GranaryTestServerOptions.TimeProvider"/>, because the server revokes leases in the background.
    /// </summary>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    public async Task WaitForExpiredLeasesAsync(CancellationToken cancellationToken = default)
    {
        var leases = _host.Services.GetRequiredService<LeaseService>();
        var deadlines = _host.Services.GetRequiredService<RequestDeadlines>();
        while (true)
        {
            var all = await deadlines.Run(deadline => leases.Remaining(Caller.Server, deadline), cancellationToken).ConfigureAwait(false);
            if (all.All(static lease => lease.Remaining > TimeSpan.Zero))
            {
                return;
            }

            await Task.Delay(PollInterval, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Disposes of the client, stops the server and discards its data.</summary>
    public async ValueTask DisposeAsync()
    {
        await Client.DisposeAsync().ConfigureAwait(false);
        await _host.DisposeAsync().ConfigureAwait(false);
    }
}
