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
            await AssertHostsAreChecked(member);
            await Logs(member, "the store a does not allow the client \"operator\"");
            var audited = await File.ReadAllTextAsync(AuditLogOf(member), Cancellation);
            Assert.Matches("""KV/Put","store":"a","user":"operator","peer":"ipv4:.*PermissionDenied""", audited);
        }

        Assert.Null(await Read(operators, "key"));
        using var relayed = Connect(Members[1], "a", "root");
        using var watch = await OpenWatch.Start(relayed, "key");
        settings.Clients.CommonNames.Remove("root");
        await admin.StoreSetAsync(new() { Name = "a", Settings = settings }, Call);
        Assert.NotEqual(StatusCode.DeadlineExceeded, (await Assert.ThrowsAsync<RpcException>(watch.Next)).StatusCode);
    }

    private static string AuditLogOf(Server member) => Path.Combine(member.Home, "audit.log");

    private static string UrlOf(Server member, string store) => StoreCluster.UrlByName(store, member);

    private async Task StartWithTls()
    {
        var group = NewGroup("--client-cert-auth", "--bcrypt-cost=4");
        _authority = new Authority(group.Prepare(2)[0].Home, "ca");
        foreach (var member in Members)
        {
            StoreCluster.ServeTls(member, _authority);
            member.Flags.Add($"--audit-log={AuditLogOf(member)}");
        }

        await group.StartAll(Cancellation);
    }

    // A proxy or a browser sends requests on a connection that it has opened with another name, or with none.
    private async Task AssertHostsAreChecked(Server member)
    {
        const string Refused = "names another store";
        var (certificate, key) = _authority.Issue("root");
        var a = new Uri(UrlOf(member, "a")).Authority;
        var b = new Uri(UrlOf(member, "b")).Authority;
        string[][] protocols = [["--http1.1"], ["--http2"], ["--http2", "--header", "content-type: application/grpc", "--data", ""]];
        foreach (var protocol in protocols)
        {
            Assert.DoesNotContain(Refused, await Request(a, a.ToUpperInvariant(), protocol), StringComparison.Ordinal);
            Assert.DoesNotContain(Refused, await Request(a, "upstream", protocol), StringComparison.Ordinal);
            Assert.Contains(Refused, await Request(a, b, protocol), StringComparison.Ordinal);
            Assert.Contains(Refused, await Request(member.Endpoint, a, protocol), StringComparison.Ordinal);
        }

        Assert.StartsWith("HTTP/2 421", await Request(a, "alias.test", ["--header", "sec-fetch-site: none"]), StringComparison.Ordinal);

        async Task<string> Request(string opened, string host, string[] more)
        {
            string[] arguments =
            [
                "--silent", "--include", "--noproxy", "*", "--cacert", _authority.CertificateFile, "--cert", certificate, "--key", key,
                "--connect-to", $"::{member.Endpoint}", "--header", $"Host: {host}", .. more, $"https://{opened}/version",
            ];
            var curl = await Tool.End(Tool.Start(Needs.Use(Need.Curl), arguments), Cancellation);
            Assert.StartsWith("HTTP/", curl.Output, StringComparison.Ordinal);
            return curl.Output;
        }
    }

    private GrpcChannel Connect(Server member, string? store, string commonName) => Channels.WithCertificate(
        store is null ? $"https://{member.Endpoint}" : UrlOf(member, store), _authority, _authority.Issue(commonName));
}
