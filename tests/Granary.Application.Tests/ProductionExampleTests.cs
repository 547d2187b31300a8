using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using System.Text.RegularExpressions;
using Granary.Settings;

namespace Granary.Application.Tests;

/// <summary>Three processes with the settings of the manual's production example, on loopback.</summary>
[Trait(Tier.Name, Tier.Native)]
[Needs(Need.Linux)]
public sealed partial class ProductionExampleTests
{
    private const string GatewayPort = "Orleans__Endpoints__GatewayPort";

    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false });

    private static readonly byte[][] Openings =
    [
        "GET /kv/orleans/?prefix HTTP/1.1\r\nHost: localhost\r\n\r\n"u8.ToArray(),
        [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, 0, 0, 0, 4, 0, 0, 0, 0, 0],
        [.. "GRANARY RAFT 1"u8, 0, 0, 0, 0, 0],
    ];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task No_port_but_the_applications_own_and_that_of_the_metrics_responds_to_a_stranger()
    {
        await using var cluster = await ShopCluster.Prepare(ClusterEngine.Raft);
        var secret = RandomNumberGenerator.GetHexString(64);
        var metrics = cluster.Founders.ToDictionary(shop => shop, shop => Configure(shop.Server, secret));
        await cluster.StartAll();
        await Task.WhenAll(cluster.Founders.Select(shop => shop.Call("add", "private-customer")));
        var own = ClusterSecret.Parse(secret);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var ofClient = own.IssueForClient(key).CopyWithPrivateKey(key);
        var foreign = ClusterSecret.Parse(RandomNumberGenerator.GetHexString(64)).Certificate;

        await Task.WhenAll(cluster.Founders.Select(async shop =>
        {
            var web = new Uri(shop.Server.Variables["SHOP_URL"]).Port;
            var ports = ProcessSockets.ListeningPorts(shop.Server.ProcessId).Except([web, metrics[shop]]).ToList();
            var monitoring = $"http://127.0.0.1:{metrics[shop]}";

            // The store's client and peer ports, and the silo's port and gateway.
            Assert.Equal(4, ports.Count);
            await Task.WhenAll(ports.Select(port => Try(shop.Server, port)));
            Assert.Contains("etcd_server_has_leader", await Http.GetStringAsync($"{monitoring}/metrics", Cancellation));
            Assert.False((await Http.GetAsync($"{monitoring}/kv/orleans/?prefix", Cancellation)).IsSuccessStatusCode);
        }));

        async Task Try(TestSupport.Server instance, int port)
        {
            // The gateway waits for an Orleans client's first message, which SecretTests sends.
            var isGateway = $"{port}" == instance.Variables[GatewayPort];
            Assert.True(isGateway || await RespondsOverTls(port, own.Certificate), $"port {port} rejects the secret");
            Assert.False(await RespondsOverTls(port, certificate: null), $"port {port} needs no certificate");
            Assert.False(await RespondsOverTls(port, foreign), $"port {port} accepts another secret");
            Assert.Equal(port == new Uri(instance.Address).Port, await RespondsOverTls(port, ofClient));
            Assert.DoesNotContain(true, await Task.WhenAll(Openings.Select(opening => RespondsInPlaintext(port, opening))));
        }
    }

    // The group has chosen the name, the directory and the URLs. Returns the port of the metrics.
    private static int Configure(TestSupport.Server instance, string secret)
    {
        var manual = File.ReadAllText(Path.Combine(Repository.Root, "docs", "dotnet", "production.md"));
        var example = JsonElement.Parse(FirstExample().Match(manual).Groups[1].Value).GetProperty("Granary");
        var metrics = LoopbackPorts.Take();
        foreach (var name in example.EnumerateObject().Select(setting => setting.Name))
        {
            var value = name switch
            {
                "Name" or "DataDir" or "ListenClientUrls" or "ListenPeerUrls" or "InitialCluster" or "BackupUrl" => null,
                "ListenMetricsUrls" => $"http://127.0.0.1:{metrics}",
                "SecretFile" => Path.Combine(instance.Home, "secret"),
                _ => throw new InvalidOperationException($"The example has the setting {name}, which this test does not know."),
            };
            if (value is not null)
            {
                instance.Variables[$"Granary__{name}"] = value;
            }
        }

        instance.Variables[GatewayPort] = $"{LoopbackPorts.Take()}";
        File.WriteAllText(Path.Combine(instance.Home, "secret"), $"{secret}\n");
        return metrics;
    }

    private static async Task<bool> RespondsOverTls(int port, X509Certificate2? certificate)
    {
        // Raft states its protocol before the handshake, and an empty hello is a valid first message. Orleans speaks first.
        return await Responds(preface: [], Openings[0])
            || await Responds([.. "GRANARY RAFT 1"u8, 1], [0, 0, 0, 0])
            || await Responds(preface: [], request: []);

        async Task<bool> Responds(byte[] preface, byte[] request)
        {
            using var socket = new TcpClient();
            await socket.ConnectAsync("127.0.0.1", port, Cancellation);
            await socket.GetStream().WriteAsync(preface, Cancellation);
            await using var stream = new SslStream(socket.GetStream());
            var options = new SslClientAuthenticationOptions
            {
                TargetHost = "localhost",
                AllowTlsResume = false,
                LocalCertificateSelectionCallback = (_, _, _, _, _) => certificate!,
                RemoteCertificateValidationCallback = (_, server, _, _) => server is not null,
            };
            try
            {
                await stream.AuthenticateAsClientAsync(options, Cancellation);
                await stream.WriteAsync(request, Cancellation);

                // A stranger's connection must be closed, so silence fails the test.
                return await stream.ReadAsync(new byte[1], Cancellation).AsTask().WaitAsync(Generous, Cancellation) > 0;
            }
            catch (Exception exception) when (exception is IOException or AuthenticationException)
            {
                return false;
            }
        }
    }

    // A TLS alert and the hint to use https are no response.
    private static async Task<bool> RespondsInPlaintext(int port, byte[] opening)
    {
        using var socket = new TcpClient();
        await socket.ConnectAsync("127.0.0.1", port, Cancellation);
        var stream = socket.GetStream();
        var received = new MemoryStream();
        try
        {
            await stream.WriteAsync(opening, Cancellation);
            socket.Client.Shutdown(SocketShutdown.Send);
            await stream.CopyToAsync(received, Cancellation).WaitAsync(Generous, Cancellation);
        }
        catch (Exception exception) when (exception is IOException or SocketException)
        {
            // The connection was reset.
        }

        return received.ToArray() is not ([] or [0x15, 3, ..]) and var bytes && !bytes.AsSpan().StartsWith("HTTP/1.0 400"u8);
    }

    [GeneratedRegex("```json(.*?)```", RegexOptions.Singleline)]
    private static partial Regex FirstExample();
}
