using System.Net;
using System.Net.Sockets;

namespace Granary.Snapshots.Tests;

/// <summary>An import from an etcd that uses TLS: trust in both directions, and the messages when it is missing.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class TlsTests : SnapshotTest
{
    [Fact]
    [Needs(Need.Etcd)]
    public async Task An_etcd_with_TLS_is_copied_only_with_its_own_CA()
    {
        var (trusted, other) = (new Authority(Made("trusted"), "trusted"), new Authority(Made("other"), "other"));
        await using var plain = await Filled();
        var address = $"https://127.0.0.1:{LoopbackPorts.Take()}";
        await using var secure = await Secure(plain, address, trusted);

        await using var granary = Server.NotStarted(Product.Granary);
        foreach (var options in (string[][])[["--cacert", other.CertificateFile], []])
        {
            var refused = await Tool.Granary(Cancellation, ["import", "--from", address, "--data-dir", granary.DataDirectory, .. options]);
            Assert.Equal(1, refused.ExitCode);
            Assert.Contains($"{address} is not trusted", refused.Error, StringComparison.Ordinal);
            Assert.Contains("--cacert", refused.Error, StringComparison.Ordinal);
            Assert.Single(refused.Error.Trim().Split('\n'));
            Assert.False(Directory.Exists(granary.DataDirectory) || Directory.Exists(granary.DataDirectory + ".unfinished"));
        }

        MustSucceed(
            await Tool.Granary(
                Cancellation, "import", "--from", address, "--data-dir", granary.DataDirectory, "--cacert", trusted.CertificateFile));
        await granary.StartAgain(Cancellation);
        await MustBeAlike(plain, granary, 0);

        await using var running = await Server.Start(Product.Granary, Cancellation);
        MustSucceed(
            await Tool.Granary(
                Cancellation, "import", "--from", address, "--to", running.Endpoint, "--once", "--cacert", trusted.CertificateFile));
        Assert.Equal((await All(plain)).Kvs.Select(pair => (pair.Key, pair.Value)), (await All(running)).Kvs.Select(pair => (pair.Key, pair.Value)));
        MustSucceed(await Tool.Granary(Cancellation, "status", "--endpoint", address, "--cacert", trusted.CertificateFile));
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task An_etcd_that_requires_a_certificate_is_copied_with_one_and_otherwise_the_error_names_it()
    {
        var authority = new Authority(Made("authority"), "authority");
        var (certificate, key) = authority.Issue("client");
        await using var plain = await Filled();
        var address = $"https://127.0.0.1:{LoopbackPorts.Take()}";
        await using var secure = await Secure(plain, address, authority, "--client-cert-auth", "--trusted-ca-file", authority.CertificateFile);

        string[] import = ["import", "--from", address, "--data-dir", PathOf("data"), "--cacert", authority.CertificateFile];
        var refused = await Tool.Granary(Cancellation, import);
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains("--cert", refused.Error, StringComparison.Ordinal);
        Assert.False(Directory.Exists(PathOf("data")));

        var keyless = await Tool.Granary(Cancellation, [.. import, "--cert", certificate, "--key", PathOf("nowhere.pem")]);
        Assert.Equal(1, keyless.ExitCode);
        Assert.Contains("nowhere.pem", Assert.Single(keyless.Error.Trim().Split('\n')), StringComparison.Ordinal);

        MustSucceed(await Tool.Granary(Cancellation, [.. import, "--cert", certificate, "--key", key]));
        MustSucceed(await Tool.Granary(Cancellation, "check", PathOf("data")));
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_TLS_endpoint_that_is_named_without_https_gets_a_clear_error()
    {
        var authority = new Authority(Made("authority"), "authority");
        await using var plain = await Filled();
        var port = LoopbackPorts.Take();
        await using var secure = await Secure(plain, $"https://127.0.0.1:{port}", authority);
        var refused = await Tool.Granary(Cancellation, "import", "--from", $"127.0.0.1:{port}", "--data-dir", PathOf("data"));
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains("https://", refused.Error, StringComparison.Ordinal);
    }

    // Whether an etcd with TLS resets or closes a plain connection depends on timing.
    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    public async Task An_endpoint_that_resets_the_connection_is_taken_for_one_with_tls(int bytesRead)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var import = Tool.Granary(Cancellation, "import", "--from", listener.LocalEndpoint.ToString()!, "--data-dir", PathOf("data"));
        while (listener.AcceptSocketAsync(Cancellation).AsTask() is var accepted && await Task.WhenAny(accepted, import) == accepted)
        {
            using var connection = await accepted;
            if (bytesRead > 0)
            {
                await connection.ReceiveAsync(new byte[bytesRead], Cancellation);
            }

            connection.Close(timeout: 0);
        }

        Assert.Contains("write https://", (await import).Error, StringComparison.Ordinal);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_running_server_with_tls_and_users_is_copied_into_with_what_it_asks_for()
    {
        var authority = new Authority(Made("authority"), "authority");
        await using var source = await Filled();
        await using var open = await Server.Start(Product.Granary, Cancellation);
        var auth = new Protos.Auth.AuthClient(open.Channel);
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "secret" }, cancellationToken: Cancellation);
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" }, cancellationToken: Cancellation);
        await auth.AuthEnableAsync(new AuthEnableRequest(), cancellationToken: Cancellation);

        var address = $"https://127.0.0.1:{LoopbackPorts.Take()}";
        var (certificate, key) = authority.Issue("server");
        await using var target = Server.NotStarted(
            Product.Granary, "--listen-client-urls", address, "--advertise-client-urls", address, "--cert-file", certificate, "--key-file", key);
        MustSucceed(
            await Tool.Granary(
                Cancellation, "import", "--from", open.Endpoint, "--user", "root:secret", "--data-dir", target.DataDirectory));
        await target.StartAgain(Cancellation);

        string[] import = ["import", "--from", source.Endpoint, "--to", address, "--once"];
        await MustSay("--to-cacert", import);
        await MustSay("user name is empty", [.. import, "--to-cacert", authority.CertificateFile]);
        string[] credentials = ["cacert", authority.CertificateFile, "user", "root:secret"];
        MustSucceed(await Tool.Granary(Cancellation, [.. import, .. credentials.Select((text, i) => i % 2 == 0 ? $"--to-{text}" : text)]));

        await using var copy = Server.NotStarted(Product.Granary);
        MustSucceed(await Tool.Granary(
            Cancellation,
            ["import", "--from", address, "--data-dir", copy.DataDirectory, "--auth-disabled", .. credentials.Select(
                (text, i) => i % 2 == 0 ? $"--{text}" : text)]));
        await copy.StartAgain(Cancellation);
        Assert.Equal((await All(source)).Kvs.Select(pair => (pair.Key, pair.Value)), (await All(copy)).Kvs.Select(pair => (pair.Key, pair.Value)));

        static async Task MustSay(string text, string[] command)
        {
            var refused = await Tool.Granary(Cancellation, command);
            Assert.Equal(1, refused.ExitCode);
            Assert.Contains(text, refused.Error, StringComparison.Ordinal);
        }
    }

    private static async Task<Server> Filled()
    {
        var etcd = await Server.Start(Product.Etcd, Cancellation);
        for (var i = 0; i < 20; i++)
        {
            await Put(etcd, $"key/{i}", $"{i}");
        }

        return etcd;
    }

    /// <summary>An etcd with the same content that accepts only TLS clients.</summary>
    private async Task<Server> Secure(Server plain, string address, Authority authority, params string[] flags)
    {
        var (certificate, key) = authority.Issue("server");
        return await EtcdOf(
            await Save(plain, "plain.db"),
            ["--listen-client-urls", address, "--advertise-client-urls", address, "--cert-file", certificate, "--key-file", key, .. flags]);
    }

    private string Made(string name) => Directory.CreateDirectory(PathOf(name)).FullName;
}
