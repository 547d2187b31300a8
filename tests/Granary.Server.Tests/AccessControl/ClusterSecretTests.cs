using System.Net;
using System.Security.Cryptography;
using System.Text;
using Granary.Settings;
using Granary.TestSupport;

namespace Granary.Server.Tests.AccessControl;

/// <summary>The cluster's secret, and the tools with which an operator uses it.</summary>
public sealed class ClusterSecretTests : IDisposable
{
    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false });

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("granary-secret-");
    private readonly string _secret = RandomNumberGenerator.GetHexString(64);

    public ClusterSecretTests() => File.WriteAllText(SecretFile, _secret);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private string SecretFile => Path.Combine(_home.FullName, "secret");

    public void Dispose() => _home.Delete(recursive: true);

    // Members of different releases must derive the same CA. The name is from an independent implementation.
    [Fact]
    public void The_derivation_is_stable() =>
        Assert.Equal("CN=Granary secret 6363280FFC39C2C4",
            ClusterSecret.Parse("3f9a1c7be25d48f0a6c3917d5be8042fd1a7").Authorities[0].Subject);

    [Theory]
    [InlineData("")]
    [InlineData("3f9a1c7be25d48f0a6c3917d5be8042")]
    [InlineData("0123456789012345678901234567890123456789")]
    [InlineData("3f9a1c7be25d48f0a6c3917d5be8042fd1a7\nold")]
    [InlineData("3f9a1c7be25d48f0a6c3917d5be8042fd1a7\uFFFD")]
    public void A_weak_or_binary_secret_is_refused(string text) => Assert.Throws<FormatException>(() => ClusterSecret.Parse(text));

    [Fact]
    public void A_file_is_read_however_it_was_saved()
    {
        var own = ClusterSecret.Parse(_secret);
        foreach (var encoding in (Encoding[])[Encoding.UTF8, Encoding.Unicode, Encoding.ASCII])
        {
            File.WriteAllText(SecretFile, $"\r\n {_secret}\t\r\n\r\n", encoding);

            Assert.Null(own.Error(ClusterSecret.Read(SecretFile).Certificate));
        }
    }

    [Fact]
    public void The_first_line_issues_and_every_line_is_accepted()
    {
        var next = RandomNumberGenerator.GetHexString(64);
        ClusterSecret[] steps = [.. new[] { _secret, $"{_secret}\n{next}", $"{next}\n{_secret}", next }.Select(ClusterSecret.Parse)];

        foreach (var (one, other) in steps.Index().SelectMany(one => steps.Index().Select(other => (one, other))))
        {
            var connects = (one.Item.Error(other.Item.Certificate) ?? other.Item.Error(one.Item.Certificate)) is null;
            Assert.Equal(Math.Abs(one.Index - other.Index) <= 1, connects);
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Etcd)]
    public async Task The_commands_and_etcdctl_use_a_cluster_with_the_secret()
    {
        await using var group = await RaftGroup.Start(Product.Granary, 3, Cancellation, $"--secret-file={SecretFile}");
        var (endpoint, files) = (group.Servers[0].Endpoint, Path.Combine(_home.FullName, "client"));

        var written = await Tool.Granary(Cancellation, "certificate", files, "--secret-file", SecretFile);
        string[] etcdctl =
            [$"--endpoints=https://{endpoint}", $"--cacert={files}/ca.pem", $"--cert={files}/cert.pem", $"--key={files}/key.pem"];
        var health = await Tool.End(
            Tool.Start(EtcdBinaries.Etcdctl, [.. etcdctl, "--command-timeout=60s", "endpoint", "health", "--cluster"]), Cancellation);
        var status = await Tool.End(Tool.StartGranary([("GRANARY_SECRET", _secret)], ["status", "--endpoint", endpoint]), Cancellation);
        var stranger = await Tool.Granary(Cancellation, "status", "--endpoint", endpoint);

        Assert.Contains($"export ETCDCTL_KEY='{files}/key.pem'", written.Output);
        Assert.True(health.ExitCode == 0 && health.All.Split("is healthy").Length == 4, health.All);
        Assert.True(status.ExitCode == 0, status.All);
        Assert.Contains("--secret-file", stranger.All);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Etcd)]
    public async Task The_proxy_serves_the_console_and_etcdctl_and_no_foreign_page()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation, $"--secret={_secret}");
        var url = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        using var proxy = Tool.StartGranary("proxy", server.Endpoint, "--secret-file", SecretFile, "--port", $"{new Uri(url).Port}");
        try
        {
            Assert.Contains("/console/", await proxy.StandardOutput.ReadLineAsync(Cancellation));
            var put = await Tool.End(
                Tool.Start(EtcdBinaries.Etcdctl, [$"--endpoints={url}", "--command-timeout=60s", "put", "a", "1"]), Cancellation);
            using var rebound = new HttpRequestMessage(HttpMethod.Get, $"{url}/kv/a") { Headers = { Host = "page.test" } };

            Assert.True(put.ExitCode == 0, put.All);
            Assert.Equal("1", await Http.GetStringAsync($"{url}/kv/a", Cancellation));
            Assert.Contains("<html", await Http.GetStringAsync($"{url}/console/", Cancellation));
            Assert.DoesNotContain(_secret, await Http.GetStringAsync($"{url}/debug/vars", Cancellation));
            Assert.Equal(HttpStatusCode.MisdirectedRequest, (await Http.SendAsync(rebound, Cancellation)).StatusCode);
        }
        finally
        {
            proxy.Kill();
        }

        await File.WriteAllTextAsync(SecretFile, RandomNumberGenerator.GetHexString(64), Cancellation);
        var refused = await Tool.Granary(Cancellation, "proxy", server.Endpoint, "--secret-file", SecretFile);
        Assert.Contains("not from this secret", refused.Error);
    }
}
