using System.Text;
using Granary.Protos.Admin;
using Grpc.Core;
using Grpc.Net.Client;
using static Granary.TestSupport.Utf8Text;

namespace Granary.Cluster.Tests.Stores;

/// <summary>A store's own CAs replace the server's, for that store only. Each store has one replica, so one member relays.</summary>
public sealed class StoreTrustTests : StoreTest
{
    private const string Default = "";

    private Authority _server = null!;

    private string Home => Members[0].Home;

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_CA_opens_only_its_store_by_port_by_name_and_through_a_relay()
    {
        await StartWithTls(members: 2);
        var ofA = NewAuthority("a");
        var ofB = NewAuthority("b");
        await Declare("a", "--trusted-ca-file", ofA.CertificateFile, "--allow-client=tenant");
        await Declare("b", "--trusted-ca-file", ofB.CertificateFile);
        await Declare("shared", "--allow-client=tenant");

        (string Store, Authority Trusted)[] stores = [("a", ofA), ("b", ofB), ("shared", _server), (Default, _server)];
        foreach (var (store, trusted) in stores)
        {
            foreach (var url in Members.SelectMany(member => UrlsOf(store, member)))
            {
                await AwaitAdmission(url, trusted);
                foreach (var other in ((Authority[])[ofA, ofB, _server]).Except([trusted]))
                {
                    Assert.False(await IsAdmitted(url, other), $"{url} admits the CA {other.CertificateFile}");
                }
            }
        }

        Assert.False(await IsAdmitted(UrlsOf("a", Members[0])[0], ofA, "stranger"));
        await Logs(Members[0], "the store has its own CAs");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_rotation_disconnects_only_the_clients_of_the_removed_CA_and_survives_a_restart()
    {
        await StartWithTls(members: 2);
        var old = NewAuthority("old");
        var next = NewAuthority("next");
        await Declare("a", "--trusted-ca-file", old.CertificateFile);
        var urls = Members.Select(member => UrlsOf("a", member)[0]).ToList();
        await Task.WhenAll(urls.Select(url => AwaitAdmission(url, old)));
        var ofOld = await Task.WhenAll(urls.Select(url => OpenWatch.Start(Connect(url, old), "key")));

        // As Windows saves it, and with a key, which must not leave the machine.
        var bundle = Path.Combine(Home, "bundle.pem");
        var key = await File.ReadAllTextAsync(next.Issue("unused").KeyFile, Cancellation);
        var text = $"{await TextOf(old)}\nthe next CA:\n{await TextOf(next)}\n{key}\n".ReplaceLineEndings("\r\n");
        await File.WriteAllTextAsync(bundle, text, Encoding.Unicode, Cancellation);
        Assert.Matches(@"CA: +CN=ca, valid until .*\n +CA: +CN=ca", (await Declare("a", "--trusted-ca-file", bundle)).Output);
        await Task.WhenAll(urls.Select(url => AwaitAdmission(url, next)));
        var ofNext = await Task.WhenAll(urls.Select(url => OpenWatch.Start(Connect(url, next), "key")));
        await Put(Connect(urls[0], next), "key", "both");
        await Task.WhenAll(ofOld.Concat(ofNext).Select(static watch => watch.Next()));

        await Declare("a", "--trusted-ca-file", next.CertificateFile);
        foreach (var watch in ofOld)
        {
            Assert.NotEqual(StatusCode.DeadlineExceeded, (await Assert.ThrowsAsync<RpcException>(watch.Next)).StatusCode);
        }

        await Put(Connect(urls[0], next), "key", "next");
        await Task.WhenAll(ofNext.Select(static watch => watch.Next()));
        Array.ForEach([.. ofOld, .. ofNext], static watch => watch.Dispose());

        await Members[1].Stop(Cancellation);
        await Members[1].StartAgain(Cancellation);
        await AwaitAdmission(urls[1], next);
        Assert.False(await IsAdmitted(urls[1], old));
        await Declare("a", "--use-server-ca");
        await AwaitAdmission(urls[1], _server);
        Assert.False(await IsAdmitted(urls[1], next));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.OpenSsl)]
    public async Task A_resumed_session_carries_no_trust_to_another_store()
    {
        await StartWithTls(members: 1);
        var ofA = NewAuthority("a");
        await Declare("a", "--trusted-ca-file", ofA.CertificateFile);
        await Declare("shared", "--allow-client=*");
        var session = Path.Combine(Home, "session.pem");
        foreach (var version in (string[])["-tls1_2", "-tls1_3"])
        {
            Assert.Contains("200 OK", await Request("shared", version, ["-sess_out", session, .. Presenting(_server)]));
            Assert.Matches("(?s)Reused.*200 OK", await Request("shared", version, ["-sess_in", session]));
            Assert.DoesNotContain("200 OK", await Request("a", version, ["-sess_in", session]));

            // If the store issues no session, the next requests only lack a certificate.
            File.Delete(session);
            Assert.Contains("200 OK", await Request("a", version, ["-sess_out", session, .. Presenting(ofA)]));
            string[] resuming = File.Exists(session) ? ["-sess_in", session] : [];
            Assert.DoesNotContain("200 OK", await Request("shared", version, resuming));
            Assert.DoesNotContain("200 OK", await Request(Default, version, resuming));
        }

        static string[] Presenting(Authority authority)
        {
            var (certificate, key) = authority.Issue("tenant");
            return ["-cert", certificate, "-key", key];
        }

        Task<string> Request(string store, string version, string[] more) =>
            GetVersion(store == Default ? Members[0].Endpoint : Stores.EndpointOf(store, Members[0]), [version, .. more]);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_bad_file_is_named_and_changes_nothing()
    {
        await StartWithTls(members: 1);
        var ofA = NewAuthority("a");
        var before = (await Declare("a", "--trusted-ca-file", ofA.CertificateFile, "--json")).Output;
        var (leaf, key) = ofA.Issue("leaf");
        var pem = await TextOf(_server);
        (string File, string Reason)[] bad =
        [
            (Path.Combine(Home, "missing.pem"), "cannot be used"),
            (Saved("empty.pem", ""), "no certificate"),
            (key, "PRIVATE KEY, not a certificate"),
            (leaf, "CN=leaf is not a CA"),
            (Saved("truncated.pem", $"{pem}\n{pem[..200]}"), "truncated or damaged"),
            (Saved("large.pem", string.Join('\n', Enumerable.Repeat(pem, 40))), "exceed 8 KiB"),
        ];
        foreach (var (file, reason) in bad)
        {
            var run = await Run("set", "a", "--quota-backend-bytes=1GiB", "--trusted-ca-file", file);
            Assert.True(run.ExitCode != 0 && run.Error.Contains($"--trusted-ca-file: {file} ") && run.Error.Contains(reason), run.All);
        }

        foreach (var related in (Authority[])[_server, new(Home, "intermediate", above: _server)])
        {
            var run = await Run("set", "a", "--trusted-ca-file", related.CertificateFile);
            Assert.True(run.ExitCode != 0 && run.Error.Contains("a root CA of its own"), run.All);
        }

        var admin = new StoreAdmin.StoreAdminClient(Connect(UrlsOf(Default, Members[0])[0], _server));
        var garbage = new StoreSettings { Trust = new() { Certificates = { Bytes("text") } } };
        await AssertFails(admin.StoreSetAsync(new() { Name = "a", Settings = garbage }, Call), StatusCode.InvalidArgument, "in DER");
        Assert.Equal(StoreStatus.Parser.ParseJson(before).Settings, (await admin.StoreListAsync(new(), Call)).Stores.Single().Settings);

        string Saved(string name, string text)
        {
            File.WriteAllText(Path.Combine(Home, name), text);
            return Path.Combine(Home, name);
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_member_warns_when_its_own_file_gains_the_CA_of_a_store()
    {
        await StartWithTls(members: 1);
        var ofB = NewAuthority("b");
        await Declare("a", "--trusted-ca-file", NewAuthority("a").CertificateFile);
        await Declare("b", "--trusted-ca-file", ofB.CertificateFile);
        Assert.DoesNotContain("in one chain", Members[0].Log);

        await File.AppendAllTextAsync(_server.CertificateFile, $"\n{await TextOf(ofB)}", Cancellation);
        await Logs(Members[0], "store b: its CA CN=ca is in one chain with CN=ca of the server's --trusted-ca-file");
        Assert.Contains("Remove that CA from this member's file", Members[0].Log);
        Assert.DoesNotContain("store a: its CA", Members[0].Log);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.OpenSsl)]
    public async Task A_CA_far_below_a_root_opens_only_its_own_store()
    {
        await StartWithTls(members: 1);
        var ofA = NewAuthority("a");
        await Declare("a", "--trusted-ca-file", ofA.CertificateFile);
        Assert.Contains("shares a CA with a", (await Declare("b", "--trusted-ca-file", ofA.CertificateFile)).Output);
        (string Endpoint, Authority Root)[] victims = [(Members[0].Endpoint, _server), (Stores.EndpointOf("a", Members[0]), ofA)];
        foreach (var (endpoint, root) in victims)
        {
            var middle = new Authority(Home, "middle", above: root);
            var low = new Authority(Home, "low", above: middle);
            var (certificate, key) = low.Issue("tenant");
            var chain = Path.Combine(Home, "chain.pem");
            await File.WriteAllTextAsync(chain, $"{await TextOf(low)}\n{await TextOf(middle)}", Cancellation);
            string[] client = ["-cert", certificate, "-key", key, "-cert_chain", chain];
            Assert.Contains("200 OK", await GetVersion(endpoint, client));

            Assert.Contains("a root CA of its own", (await Run("set", "b", "--trusted-ca-file", middle.CertificateFile)).Error);
            await Declare("b", "--trusted-ca-file", low.CertificateFile);
            Assert.Contains("200 OK", await GetVersion(Stores.EndpointOf("b", Members[0]), client));
            Assert.Contains("from a CA of another store", await GetVersion(endpoint, client));
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_change_of_access_is_validated_and_names_the_members_that_have_not_confirmed_it()
    {
        await StartWithTls(members: 3);
        await Declare("a", "--allow-client=tenant");
        var admin = new StoreAdmin.StoreAdminClient(Connect(UrlsOf(Default, Members[0])[0], _server));
        var opening = new StoreSetRequest { Name = "a", Settings = new() { Clients = new() } };
        await AssertFails(admin.StoreSetAsync(opening, Call), StatusCode.FailedPrecondition, "would be open to all");
        Assert.DoesNotContain("not confirmed", (await Declare("a", "--allow-client=second")).All);

        await Members[2].Stop(Cancellation);
        Assert.DoesNotContain("not confirmed", (await Run("list")).All);
        string[][] commands = [["set", "a", "--allow-client=third"], ["list"], ["list", "a"], ["delete", "a", "--yes"]];
        foreach (var command in commands)
        {
            Assert.Matches($"{Members[2].MemberName}.* has not confirmed", (await Run(command)).All);
        }

        await Members[2].StartAgain(Cancellation);
        Assert.DoesNotContain("not confirmed", (await Run("list")).All);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task With_mixed_listeners_the_endpoint_of_a_store_has_the_scheme_of_its_port()
    {
        var member = NewGroup().Prepare(1)[0];
        var (certificate, key) = new Authority(Home, "ca").Issue("server");
        var secure = $"https://127.0.0.1:{Stores.PortOf("unused")}";
        string[] flags = [$"--listen-client-urls={member.Address},{secure}", $"--cert-file={certificate}", $"--key-file={key}"];
        Array.ForEach(flags, Stores.Prepare(member).Flags.Add);
        await member.StartAgain(Cancellation);
        Assert.Equal([$"https://{Stores.EndpointOf("a", member)}"], (await Create("a")).Endpoints);
    }

    private static async Task<string> GetVersion(string endpoint, string[] options)
    {
        var client = Tool.Start(Needs.Use(Need.OpenSsl), ["s_client", "-connect", endpoint, "-ign_eof", .. options]);
        var run = await Tool.End(client, Cancellation, "GET /version HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
        Assert.False(run.Output.Contains("200 OK") && run.Error.Contains("unexpected eof"), "The server has sent no close_notify.");
        return run.Output;
    }

    private static Task<string> TextOf(Authority authority) => File.ReadAllTextAsync(authority.CertificateFile, Cancellation);

    // All have the same name, so that a client offers its certificate to every store.
    private Authority NewAuthority(string folder) => new(Directory.CreateDirectory(Path.Combine(Home, folder)).FullName, "ca");

    private async Task StartWithTls(int members)
    {
        var group = NewGroup("--client-cert-auth");
        group.Prepare(members);
        _server = NewAuthority("server");
        foreach (var member in Members)
        {
            StoreCluster.ServeTls(Stores.Prepare(member), _server);
        }

        await group.StartAll(Cancellation);
    }

    private Task<Tool> Run(params string[] arguments) =>
        Tool.Granary(Cancellation, ["store", .. arguments, .. StoreCluster.TlsArguments(Members[0], _server)]);

    private async Task<Tool> Declare(string store, params string[] settings)
    {
        var run = await Run(["create", store, "--or-set", "--replicas=1", $"--port={Stores.PortOf(store)}", .. settings]);
        Assert.True(run.ExitCode == 0, run.All);
        return run;
    }

    private string[] UrlsOf(string store, Server member) => store == Default
        ? [$"https://{member.Endpoint}"]
        : [$"https://{Stores.EndpointOf(store, member)}", StoreCluster.UrlByName(store, member)];

    private GrpcChannel Connect(string url, Authority issuer, string name = "tenant")
    {
        lock (_server)
        {
            return Stores.Own(Channels.WithCertificate(url, _server, issuer.Issue(name)));
        }
    }

    private Task AwaitAdmission(string url, Authority issuer) =>
        Eventually.Holds($"{url} admits {issuer.CertificateFile}", () => IsAdmitted(url, issuer), Generous, Cancellation);

    private async Task<bool> IsAdmitted(string url, Authority issuer, string name = "tenant")
    {
        try
        {
            using var channel = Connect(url, issuer, name);
            await new Maintenance.MaintenanceClient(channel).StatusAsync(new(), Call);
            return true;
        }
        catch (RpcException exception) when (exception.StatusCode != StatusCode.DeadlineExceeded)
        {
            return false;
        }
    }
}
