namespace Granary.Conformance.Tests.Tls;

/// <summary>Certificates from OpenSSL that Go accepts and .NET by default does not, resumed sessions, and the log of rejected clients.</summary>
[Needs(Need.OpenSsl)]
public sealed class UnusualCertificateTests : IDisposable
{
    private const string ForClients = "extendedKeyUsage=clientAuth\nauthorityKeyIdentifier=none";
    private const string ForIssuing = "basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign,cRLSign";

    private readonly string _directory = Directory.CreateTempSubdirectory("granary-tls-").FullName;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Etcd)]
    public async Task Clients_are_accepted_as_by_etcd_and_rejections_are_logged()
    {
        await Issue("old", issuer: null, "/CN=ca", ForIssuing, serial: 1);
        await Issue("new", issuer: null, "/CN=ca", ForIssuing, serial: 2);
        await Issue("foreign", issuer: null, "/CN=ca", ForIssuing, serial: 3);
        await Issue("for-servers", "old", "/CN=for-servers", $"{ForIssuing}\nextendedKeyUsage=serverAuth");
        await Issue("no-signer", "old", "/CN=no-signer", "basicConstraints=critical,CA:TRUE\nkeyUsage=digitalSignature");
        await Issue("no-ca", "old", "/CN=no-ca", "basicConstraints=CA:FALSE");
        string[] accepted =
        [
            await Issue("of-old", "old"), await Issue("of-new", "new"), await Issue("multi-valued", "old", "/CN=root+UID=7"),
            await Issue("any-usage", "new", extensions: "extendedKeyUsage=anyExtendedKeyUsage"), await Issue("no-usage", "old", extensions: "keyUsage=digitalSignature"),
            await Issue("ed25519", "old", keyType: "ed25519"),
        ];
        string[] rejected =
        [
            await Issue("of-foreign", "foreign"), await Issue("revoked", "old", serial: 77), await Issue("server-only", "new", extensions: "extendedKeyUsage=serverAuth"),
            await Issue("below-server-ca", "for-servers"), await Issue("below-no-signer", "no-signer"), await Issue("below-no-ca", "no-ca"),
        ];
        await File.WriteAllTextAsync(
            In("trusted.pem"),
            await File.ReadAllTextAsync(In("old.pem"), Cancellation) + await File.ReadAllTextAsync(In("new.pem"), Cancellation),
            Cancellation);
        await Revoke("old", 1, 77);
        foreach (var product in (Product[])[Product.Etcd, Subject.Product])
        {
            var (server, address) = await Start(product, "trusted.pem");
            await using var running = server;
            var outputs = new Dictionary<string, string>();
            foreach (var client in accepted.Concat(rejected))
            {
                outputs[client] = await Request(address, client);
            }

            Assert.Equal([$"{product}", .. accepted], outputs.Where(static output => IsServed(output.Value)).Select(static output => output.Key).Prepend($"{product}"));
            Assert.Contains("Acceptable client certificate CA names\nCN = ca", outputs["of-old"].Replace("CN=", "CN = ", StringComparison.Ordinal), StringComparison.Ordinal);
            if (product == Product.Granary)
            {
                await AssertLogged(server, @"rejected connection with 127\.0\.0\.1:\d+: .* not signed by a trusted CA.*subject: CN=of-foreign; issuer: CN=ca");
                await AssertLogged(server, "serial number 4D is revoked.*subject: CN=revoked");
                using var plain = new HttpClient();
                Assert.Contains(
                    "HTTP request to an HTTPS server",
                    await (await plain.GetAsync(
                        address.Replace("https", "http", StringComparison.Ordinal), Cancellation)).Content.ReadAsStringAsync(Cancellation));
                await AssertLogged(server, "sent plaintext to a TLS port");
                await Request(address, "of-old", "-tls1_2", "-cipher", "AES128-SHA");
                await AssertLogged(server, "no shared cipher");
            }
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Etcd)]
    public async Task A_multi_valued_subject_names_its_user()
    {
        await Issue("ca", issuer: null, "/CN=ca", ForIssuing);
        await Issue("root", "ca", "/CN=root+UID=7");
        await Revoke("ca");
        var (server, address) = await Start(Subject.Product, "ca.pem");
        await using var running = server;
        foreach (var command in (string[])["user add root --no-password", "role add root", "user grant-role root root", "auth enable", "user list"])
        {
            var run = await Tool.End(
                Tool.Start(
                    EtcdBinaries.Etcdctl,
                    ["--endpoints", address, "--insecure-skip-tls-verify", "--cert", In(
                        "root.pem"), "--key", In("root.key"), .. command.Split(' ')]),
                Cancellation);
            Assert.True(run.ExitCode == 0, run.All);
        }
    }

    [Theory]
    [Trait(Tier.Name, Tier.Native)]
    [InlineData("-tls1_2")]
    [InlineData("-tls1_3")]
    public async Task A_session_with_an_intermediate_is_resumed_until_its_certificate_is_revoked(string version)
    {
        await Issue("ca", issuer: null, "/CN=ca", ForIssuing);
        await Issue("intermediate", "ca", "/CN=intermediate", ForIssuing);
        await Issue("client", "intermediate", serial: 5);

        // The same serial number from another issuer.
        await Revoke("ca", 5);
        var (server, address) = await Start(Product.Granary, "ca.pem");
        await using var running = server;
        Assert.True(IsServed(await Request(address, "client", version, "-sess_out", In("session"))), server.Log);
        var resumed = await Request(address, "client", version, "-sess_in", In("session"));
        Assert.Contains("Reused,", resumed, StringComparison.Ordinal);
        Assert.True(IsServed(resumed), server.Log);

        // Tickets outlive a reload of the files.
        await Revoke("intermediate", 6);
        await Eventually.Holds(
            "the files are reloaded",
            async () =>
            {
                Assert.True(IsServed(await Request(address, "client", version, "-sess_in", In("session"))), server.Log);
                return server.Log.Contains("Reloaded the certificates", StringComparison.Ordinal);
            },
            Generous,
            Cancellation);

        await Revoke("intermediate", 5);
        await Eventually.Holds(
            "it is rejected",
            async () => !IsServed(await Request(address, "client", version, "-sess_in", In("session"))),
            Generous,
            Cancellation);
        await AssertLogged(server, "is revoked");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_session_is_not_resumed_after_its_certificate_has_expired()
    {
        var ca = new Authority(_directory, "ca");
        var intermediate = new Authority(_directory, "intermediate", ca);
        File.Move(ca.Revoke(), In("list.crl"));
        var (server, address) = await Start(Product.Granary, "ca.pem");
        await using var running = server;
        File.Move(intermediate.Issue("client", hasChain: true, until: DateTimeOffset.UtcNow.AddSeconds(15)).KeyFile, In("client.key"));
        Assert.True(IsServed(await Request(address, "client", "-sess_out", In("session"))), server.Log);

        // Until then it polls the clock, which is cheaper than handshakes.
        var issued = DateTimeOffset.UtcNow;
        await Eventually.Holds(
            "it has expired", () => Task.FromResult(DateTimeOffset.UtcNow > issued.AddSeconds(16)), Generous, Cancellation);
        var resumed = await Request(address, "client", "-sess_in", In("session"));
        Assert.Equal((true, false), (resumed.Contains("Reused,", StringComparison.Ordinal), IsServed(resumed)));
        await AssertLogged(server, "has expired");
    }

    private static bool IsServed(string output) => output.Contains("etcdserver", StringComparison.Ordinal);

    private static Task AssertLogged(Server server, string pattern) =>
        Eventually.Holds(
            $"the log has {pattern}",
            () => Task.FromResult(System.Text.RegularExpressions.Regex.IsMatch(server.Log, pattern)),
            Generous,
            Cancellation);

    private Task<(Server Server, string Address)> Start(Product product, string trusted) => Secured.Start(
        product, new Authority(_directory, "server-ca"), ["--client-cert-auth", "--trusted-ca-file", In(trusted), "--client-crl-file", In("list.crl")]);

    private Task<string> Request(string address, string client, params string[] options) => Secured.RequestWithOpenSsl(
        address, ["-cert", In($"{client}.pem"), "-cert_chain", In($"{client}.pem"), "-key", In($"{client}.key"), .. options]);

    private async Task<string> Issue(string name, string? issuer, string? subject = null, string extensions = ForClients, int? serial = null, string keyType = "ec")
    {
        await File.WriteAllTextAsync(
            In("request.cnf"), $"[req]\ndistinguished_name=dn\nx509_extensions=v3\n[dn]\n[v3]\n{extensions}\n", Cancellation);
        await OpenSsl(
        [
            "req", "-x509", "-config", In("request.cnf"), "-nodes", "-days", "2", "-multivalue-rdn", "-subj", subject ?? $"/CN={name}",
            "-set_serial", $"{serial ?? Random.Shared.Next(1000, int.MaxValue)}", "-keyout", In($"{name}.key"), "-out", In($"{name}.pem"), "-newkey", keyType,
            .. keyType == "ec" ? (string[])["-pkeyopt", "ec_paramgen_curve:P-256"] : [],
            .. issuer is null ? (string[])[] : ["-CA", In($"{issuer}.pem"), "-CAkey", In($"{issuer}.key")],
        ]);
        if (issuer is not (null or "old" or "new" or "foreign" or "ca"))
        {
            await File.AppendAllTextAsync(In($"{name}.pem"), await File.ReadAllTextAsync(In($"{issuer}.pem"), Cancellation), Cancellation);
        }

        return name;
    }

    private async Task Revoke(string issuer, params int[] serials)
    {
        await File.WriteAllLinesAsync(
            In("index"),
            serials.Select(static serial => $"R\t491231000000Z\t200101000000Z\t{serial:X2}\tunknown\t/CN=revoked{serial}"),
            Cancellation);
        await File.WriteAllTextAsync(
            In("ca.cnf"), $"[ca]\ndefault_ca=d\n[d]\ndatabase={In("index")}\ndefault_md=sha256\ndefault_crl_days=2\n", Cancellation);
        await OpenSsl(["ca", "-gencrl", "-config", In("ca.cnf"), "-cert", In($"{issuer}.pem"), "-keyfile", In($"{issuer}.key"), "-out", In("next.pem")]);
        File.Move(In("next.pem"), In("list.crl"), overwrite: true);
    }

    private static async Task OpenSsl(string[] arguments)
    {
        var run = await Tool.End(Tool.Start(Needs.Use(Need.OpenSsl), arguments), Cancellation);
        Assert.True(run.ExitCode == 0, run.All);
    }

    private string In(string file) => Path.Combine(_directory, file);
}
