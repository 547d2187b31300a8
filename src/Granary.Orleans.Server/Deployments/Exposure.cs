using System.Net;
using Granary.Api.Health;
using Granary.Hosting.Lifetime;
using Granary.Orleans;
using Granary.Settings;
using Granary.Storage.Replicas;

namespace Granary.Orleans.Server.Deployments;

/// <summary>Keeps an application from starting if other machines could use its store without proving who they are.</summary>
internal static class Exposure
{
    public const string Setting = "Granary:TrustedNetwork";

    private const string Remedy =
        $"Give every instance the same {ApplicationSecret.Setting} or {ApplicationSecret.FileSetting}, from `openssl rand -hex 32`, " +
        $"and restart them together. If only trusted programs can reach the port, or to upgrade one instance at a time, " +
        $"set {Setting} to true.";

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Returns why these settings open the store to the network, or null.</summary>
    public static string? Refusal(ServerOptions server)
    {
        var peers = server.PeerTls;

        // On PostgreSQL, the members register their self-signed certificates.
        var verifiesPeers = peers.Secret is not null || peers.TrustedCaFile is not null
            || (peers.AutoTls && server.Engine == Engine.Postgres);
        var open = Remote(server.ListenPeerUrls).FirstOrDefault(url => !url.IsSecure || !verifiesPeers)
            ?? ClientUrls(server).Concat(Remote([server.ListenOrleansUrl])).FirstOrDefault(static url => !url.IsSecure);
        return open is null ? null : $"Any machine that reaches {open} could read and change all of the application's state. {Remedy}";
    }

    /// <summary>If only a login protects a client URL, adds a step that checks for users before the server opens that port.</summary>
    public static void AddUsersCheck(IServiceCollection services, ServerOptions server)
    {
        if (!server.Tls.RequiresClientCertificate && ClientUrls(server).FirstOrDefault() is { } url)
        {
            services.AddSingleton<IHostedService>(
                provider => new HostedStep(token => RequireUsers(provider, url, token), static _ => Task.CompletedTask));
        }
    }

    public static bool IsRemote(ListenUrl? url) => url?.EndPoint is { } endpoint && !IPAddress.IsLoopback(endpoint.Address);

    private static IEnumerable<ListenUrl> Remote(IEnumerable<ListenUrl?> urls) => urls.Where(IsRemote)!;

    private static IEnumerable<ListenUrl> ClientUrls(ServerOptions server) =>
        Remote([.. server.ListenClientUrls, .. server.ListenClientHttpUrls]);

    private static async Task RequireUsers(IServiceProvider server, ListenUrl url, CancellationToken cancellationToken)
    {
        // After a linearizable read, the replica has every change of the users.
        while (await server.GetRequiredService<HealthProbe>().Read(serializable: false, cancellationToken) is not null)
        {
            await Task.Delay(RetryInterval, cancellationToken);
        }

        if (!server.GetRequiredService<Replica>().State.Auth.IsEnabled)
        {
            throw new SettingsException(
                $"Any machine that reaches {url} could read and change all of the application's state, because it needs no client " +
                "certificate and no login. Set --trusted-ca-file, or start once with a client URL on loopback and run " +
                $"`etcdctl auth enable`. Or remove the certificate, and set {ApplicationSecret.Setting}. " +
                $"If the network is trusted, set {Setting} to true.");
        }
    }
}
