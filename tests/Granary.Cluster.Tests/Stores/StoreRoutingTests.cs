using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Google.Protobuf;
using Granary.Protos.Admin;
using Grpc.Core;
using Grpc.Net.Client;
using static Granary.TestSupport.Utf8Text;

namespace Granary.Cluster.Tests.Stores;

/// <summary>A TLS server name selects the store, and a certificate admits to it, also through a member without a replica.</summary>
[Trait(Tier.Name, Tier.Native)]
[Needs(Need.Curl)]
public sealed class StoreRoutingTests : StoreTest
{
    private Authority _authority = null!;

    [Fact]
    public async Task A_name_selects_the_store_and_a_certificate_admits_to_it()
    {
        await StartWithTls();
        using var operators = Connect(Members[0], store: null, "operator");
        var admin = new StoreAdmin.StoreAdminClient(operators);
        await AssertFails(admin.StoreCreateAsync(new() { Name = "a" }, Call), StatusCode.FailedPrecondition, "--allow-client");
        var settings = new StoreSettings { Replicas = 1, Clients = new() { CommonNames = { "root", "guest" } } };
        var created = await admin.StoreCreateAsync(new() { Name = "a", Settings = settings, RootPassword = "unused" }, Call);
        Assert.Equal(Members.Select(member => UrlOf(member, "a")), created.Store.Endpoints);

        var put = new PutRequest { Key = Bytes("key"), Value = ByteString.CopyFrom(new byte[1 << 20]) };
        foreach (var member in Members)
        {
            using var root = Connect(member, "a", "root");
            using var guest = Connect(member, "a", "guest");
            using var other = Connect(member, "a", "operator");
            using var unknown = Connect(member, "b", "root");
            Assert.Equal(created.Store.Id, (await new KV.KVClient(root).PutAsync(put, Call)).Header.ClusterId);
            Assert.Equal(put.Value.Length, (await Read(root, "key"))?.Length);
            await AssertFails(new KV.KVClient(guest).PutAsync(put, Call), StatusCode.PermissionDenied, "etcdserver: permission denied");
            await AssertFails(new KV.KVClient(other).PutAsync(put, Call), StatusCode.PermissionDenied, "not allow the client \"operator\"");
            await AssertFails(new KV.KVClient(unknown).PutAsync(put, Call), StatusCode.NotFound, "there is no store \"b\"");
            Assert.Equal(HttpStatusCode.OK, await StatusOfReusedConnection(member, "a"));
            Assert.Equal(HttpStatusCode.MisdirectedRequest, await StatusOfReusedConnection(member, "b"));
        }

        Assert.Null(await Read(operators, "key"));
        using var relayed = Connect(Members[1], "a", "root");
        using var watch = await OpenWatch.Start(relayed, "key");
        settings.Clients.CommonNames.Remove("root");
        await admin.StoreSetAsync(new() { Name = "a", Settings = settings }, Call);
        Assert.NotEqual(StatusCode.DeadlineExceeded, (await Assert.ThrowsAsync<RpcException>(watch.Next)).StatusCode);
    }

    private static string UrlOf(Server member, string store) => $"https://{store}.{member.MemberName}.test:{new Uri(member.Address).Port}";

    // Each member's certificate has only its own names.
    private async Task StartWithTls()
    {
        var group = NewGroup("--client-cert-auth", "--bcrypt-cost=4");
        _authority = new Authority(group.Prepare(2)[0].Home, "ca");
        foreach (var member in Members)
        {
            var (certificate, key) = _authority.Issue(member.MemberName, $"*.{member.MemberName}.test");
            string[] flags =
            [
                $"--listen-client-urls=https://{member.Endpoint}", $"--advertise-client-urls=https://{member.Endpoint}",
                $"--cert-file={certificate}", $"--key-file={key}", $"--trusted-ca-file={_authority.CertificateFile}",
                $"--advertise-store-urls={UrlOf(member, "{store}")}",
            ];
            Array.ForEach(flags, member.Flags.Add);
        }

        await group.StartAll(Cancellation);
    }

    // Like a browser, it asks for a store on a connection that it has opened to the store "a".
    private async Task<HttpStatusCode> StatusOfReusedConnection(Server member, string store)
    {
        var (certificate, key) = _authority.Issue("root");
        var opened = new Uri(UrlOf(member, "a"));
        string[] arguments =
        [
            "--silent", "--http2", "--noproxy", "*", "--output", "/dev/null", "--write-out", "%{http_code}",
            "--cacert", _authority.CertificateFile, "--cert", certificate, "--key", key, "--resolve", $"{opened.Authority}:127.0.0.1",
            "--header", $"Host: {new Uri(UrlOf(member, store)).Authority}", $"{opened}version",
        ];
        var curl = await Tool.End(Tool.Start(Needs.Use(Need.Curl), arguments), Cancellation);
        return Enum.Parse<HttpStatusCode>(curl.Output);
    }

    private GrpcChannel Connect(Server member, string? store, string commonName)
    {
        var (certificate, key) = _authority.Issue(commonName);
        var handler = new SocketsHttpHandler { UseProxy = false, ConnectCallback = ToLoopback };
        handler.SslOptions.ClientCertificates = [X509Certificate2.CreateFromPemFile(certificate, key)];
        handler.SslOptions.CertificateChainPolicy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            CustomTrustStore = { X509CertificateLoader.LoadCertificateFromFile(_authority.CertificateFile) },
            RevocationMode = X509RevocationMode.NoCheck,
        };
        var options = new GrpcChannelOptions { HttpClient = new HttpClient(handler), DisposeHttpClient = true };
        return GrpcChannel.ForAddress(store is null ? $"https://{member.Endpoint}" : UrlOf(member, store), options);
    }

    private static async ValueTask<Stream> ToLoopback(SocketsHttpConnectionContext context, CancellationToken cancellationToken)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(IPAddress.Loopback, context.DnsEndPoint.Port, cancellationToken);
        return new NetworkStream(socket, ownsSocket: true);
    }
}
