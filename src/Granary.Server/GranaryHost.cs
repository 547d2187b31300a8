using System.Net;
using Granary.Hosting;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Listening;
using Granary.Hosting.OrleansClients;
using Granary.Settings;
using Orleans.Runtime;

namespace Granary.Server;

/// <summary>
/// Hosts a Granary server in your own program, with your grains and services in the same silo. Servers that share its log form one Orleans
/// cluster, and can be other such hosts or plain <c>granary</c> servers.
/// </summary>
/// <example>
/// <code>
/// // Program.cs: accepts the flags of granary, and gives your grains an IGranaryClient.
/// return await GranaryHost.RunAsync(args, silo =&gt; silo.AddGranaryClient());
/// </code>
/// </example>
public sealed class GranaryHost : IAsyncDisposable
{
    private readonly GranaryServer _server;

    private GranaryHost(GranaryServer server) => _server = server;

    /// <summary>The services of the server and its silo, such as <c>IGrainFactory</c>.</summary>
    public IServiceProvider Services => _server.Services;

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
    /// peer address has changed, when the process has run out of memory, or when one of your background services has failed.
    /// Dispose of the host and exit then, so that a supervisor can restart the process. <see cref="RunAsync"/> does this automatically.
    /// </summary>
    public Task<string> Failed => _server.Failed;

    /// <summary>
    /// Runs the <c>granary</c> command with your grains. It reads the same flags, environment variables and configuration file, serves
    /// until the process receives a stop signal, and then finishes the requests in flight.
    /// </summary>
    /// <param name="args">The command-line arguments.</param>
    /// <param name="configureSilo">Adds your grains and services to the silo.</param>
    /// <returns>The exit code. Errors are written to standard error.</returns>
    public static Task<int> RunAsync(string[] args, Action<ISiloBuilder> configureSilo)
    {
        ArgumentNullException.ThrowIfNull(args);
        ArgumentNullException.ThrowIfNull(configureSilo);
        if (ProcessLimits.Check() is { } shortage)
        {
            ProcessLimits.Report(shortage, args);
            return Task.FromResult(1);
        }

        return CommandLine.Run(args, configureSilo);
    }

    /// <summary>Starts a server. It is ready when the task completes, and serves until it is disposed of.</summary>
    /// <param name="settings">
    /// The command's flags by name, such as <c>["data-dir"] = "/var/lib/app"</c>. Environment variables are not read.
    /// </param>
    /// <param name="configureSilo">Adds your grains and services to the silo.</param>
    /// <param name="cancellationToken">A token that cancels the startup.</param>
    /// <exception cref="InvalidOperationException">
    /// A setting is invalid, or the server cannot start. The message gives the cause.
    /// </exception>
    /// <example>
    /// <code>
    /// var settings = new Dictionary&lt;string, string&gt; { ["data-dir"] = "/var/lib/app" };
    /// await using var host = await GranaryHost.StartAsync(settings, silo =&gt; silo.AddGranaryClient());
    /// await host.Services.GetRequiredService&lt;IGranaryClient&gt;().PutAsync("greeting", "hello");
    /// </code>
    /// </example>
    public static async Task<GranaryHost> StartAsync(
        IReadOnlyDictionary<string, string> settings, Action<ISiloBuilder> configureSilo, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(settings);
        ArgumentNullException.ThrowIfNull(configureSilo);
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

    /// <summary>
    /// Stops accepting requests, stops your services, deactivates your grains, and then closes the storage. That may take
    /// <c>HostOptions.ShutdownTimeout</c>, which is ten seconds unless you configure it on the silo.
    /// </summary>
    public ValueTask DisposeAsync() => _server.DisposeAsync();

    private string[] Bound(ListenerPurpose purpose) =>
        [.. Services.GetRequiredService<BoundUrls>().All.Where(bound => bound.Purpose.HasFlag(purpose)).Select(static bound => bound.Url.Text)];
}
