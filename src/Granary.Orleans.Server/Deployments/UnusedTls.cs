using Granary.Client;
using Granary.Settings;

namespace Granary.Orleans.Server.Deployments;

/// <summary>Finds a TLS setting that has no effect, and so would leave a port less protected than its owner believes.</summary>
internal static class UnusedTls
{
    /// <summary>The names of the flags that secure the client and peer ports, without the secret.</summary>
    public static readonly IReadOnlySet<string> FlagNames = Flags.Topics
        .Where(static topic => topic.Title.EndsWith(" TLS", StringComparison.Ordinal))
        .SelectMany(static topic => topic.Flags, static (_, flag) => flag.Name)
        .ToHashSet();

    /// <summary>Returns the error for the first such flag, or null.</summary>
    public static string? Refusal(Dictionary<string, string> flags, ServerOptions server) => flags
        .Where(static flag => FlagNames.Contains(flag.Key) && FlagValues.AsBool(flag.Value) != false)
        .Select(flag => (flag.Key, Reason: ReasonOf(flag.Key, server)))
        .Where(static flag => flag.Reason is not null)
        .Select(static flag => $"--{flag.Key} has no effect, because {flag.Reason}, or remove the setting.")
        .FirstOrDefault();

    /// <summary>The same for the client of a store that is elsewhere.</summary>
    public static string? Refusal(GranaryClientOptions client) =>
        client.HasCertificates && client.Endpoints.Any(static url => url.StartsWith("http://", StringComparison.OrdinalIgnoreCase))
            ? "its certificates have no effect on an endpoint with http://. Write https://, or remove them."
            : null;

    private static string? ReasonOf(string flag, ServerOptions server)
    {
        var (clients, peers) = (server.Tls, server.PeerTls);
        var securesPeers = server.ListenPeerUrls.Append(server.ListenOrleansUrl).Any(static url => url is { IsSecure: true });
        return flag switch
        {
            "self-signed-cert-validity" => clients.AutoTls || peers.AutoTls ? null : "no certificate is generated: set --auto-tls",
            ['p', 'e', 'e', 'r', ..] when !securesPeers =>
                "no peer URL uses TLS: write https:// in --listen-peer-urls and --initial-cluster",
            "peer-auto-tls" when peers.HasCertificate => "this instance has a certificate: remove --peer-cert-file",
            "peer-crl-file" or "peer-cert-allowed-cn" or "peer-cert-allowed-hostname" when peers.TrustedCaFile is null =>
                "no CA verifies the members: set --peer-trusted-ca-file",
            ['p', 'e', 'e', 'r', ..] => null,
            _ when !server.AllListenUrls.Any(static url => url.IsSecure) =>
                "no client URL uses TLS: write https:// in --listen-client-urls",
            "auto-tls" when clients.HasCertificate => "this instance has a certificate: remove --cert-file",
            "client-crl-file" or "client-cert-allowed-hostname" when clients.TrustedCaFile is null =>
                "no CA verifies the clients: set --trusted-ca-file",
            _ => null,
        };
    }
}
