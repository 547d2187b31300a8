using System.Net;
using Granary.Hosting;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Listening;
using Granary.Hosting.OrleansClients;
using Granary.Settings;
using Orleans.Runtime;

namespace Granary.Server;

/// <summary>Hosts a Granary server in your own program. An Orleans application calls <c>UseGranary()</c> instead.</summary>
/// <example>
/// <code>
/// await using var host = await GranaryHost.StartAsync(new Dictionary&lt;string, string&gt; { ["data-dir"] = "/var/lib/app" });
/// await using var client = new GranaryClient(host.ClientUrls[0]);
/// await client.PutAsync("greeting", "hello");
/// </code>
/// </example>
public sealed class GranaryHost : IAsyncDisposable
{
    private readonly GranaryServer _server;

    private GranaryHost(GranaryServer server) => _server = server;

    /// <summary>The URLs at which the server accepts gRPC clients. Where <c>listen-client-urls</c> has port 0, they have the port that the system chose.</summary>
    public IReadOnlyList<string> ClientUrls => Bound(ListenerPurpose.Grpc);

    /// <summary>The URLs at which the server accepts HTTP requests: the client URLs, unless <c>listen-client-http-urls</c> is set.</summary>
    public IReadOnlyList<string> HttpUrls => Bound(ListenerPurpose.Http);

    /// <summary>The URLs that serve health checks and metrics: those of <see cref="HttpUrls"/> and of <c>listen-metrics-urls</c>.</summary>
    public IReadOnlyList<string> MetricsUrls => Bound(ListenerPurpose.Monitoring);

    /// <summary>The endpoint to which Orleans clients connect, or null if <c>listen-orleans-url</c> is not set.</summary>
    public IPEndPoint? OrleansGateway => Services.GetService<GatewayPort>()?.Advertised;

    /// <summary>The ID that Orleans clients must have in <c>ClusterOptions.ClusterId</c>.</summary>
    public string OrleansClusterId => Services.GetRequiredService<ILocalSiloDetails>().ClusterId;

    /// <summary>
    /// Completes with the reason when the server can no longer write, when the other members have declared its silo dead, when its
    /// peer address has changed, or when the process has run out of memory. Dispose of the host then, and start another or exit.
    /// </summary>
    public Task<string> Failed => _server.Failed;

    internal IServiceProvider Services => _server.Services;

    /// <summary>Starts a server. It is ready when the task completes, and serves until it is disposed of.</summary>
    /// <param name="settings">
    /// The command's flags by name, such as <c>["data-dir"] = "/var/lib/app"</c>. Environment variables are not read.
    /// </param>
    /// <param name="cancellationToken">A token that cancels the startup.</param>
    /// <exception cref="InvalidOperationException">
    /// A setting is invalid, or the server cannot start. The message gives the cause.
    /// </exception>
    public static Task<GranaryHost> StartAsync(
        IReadOnlyDictionary<string, string> settings, CancellationToken cancellationToken = default) =>
        Start(settings, configureSilo: null, cancellationToken);

    /// <summary>Stops accepting requests, finishes those in flight for up to ten seconds, and then closes the storage.</summary>
    public ValueTask DisposeAsync() => _server.DisposeAsync();

    /// <summary>Starts a server in which a test can replace services, such as the clock of the leases.</summary>
    internal static async Task<GranaryHost> Start(
        IReadOnlyDictionary<string, string> settings, Action<ISiloBuilder>? configureSilo, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(settings);
        if (ProcessLimits.Check() is { } shortage)
        {
            throw new InvalidOperationException(shortage);
        }

        try
        {
            SettingsReader.CheckNames(settings.Keys);
            var options = ServerSettings.Read(
                settings, configFile: null, new Dictionary<string, string>(), static what => throw new SettingsException(what));
            if (options.Raft.IsWitness)
            {
                throw new SettingsException("a witness has no silo: run it with the granary command");
            }

            return new GranaryHost(await GranaryServer.Start(options, cancellationToken, configureSilo));
        }
        catch (Exception exception) when (exception is SettingsException or ServerFailedException)
        {
            throw new InvalidOperationException(exception.Message, exception);
        }
    }

    private string[] Bound(ListenerPurpose purpose) =>
        [.. Services.GetRequiredService<BoundUrls>().All.Where(bound => bound.Purpose.HasFlag(purpose)).Select(static bound => bound.Url.Text)];
}
