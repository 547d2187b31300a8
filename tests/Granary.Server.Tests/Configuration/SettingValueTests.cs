using System.Text;
using Granary.Hosting;
using Granary.Replication.Engines;
using Granary.Settings;
using Granary.TestSupport;
using Microsoft.Extensions.Logging;

namespace Granary.Server.Tests.Configuration;

/// <summary>Values as people and templates write them in a configuration file.</summary>
public sealed class SettingValueTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();
    private readonly List<string> _warnings = [];

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData("8589934592", 8L << 30)]
    [InlineData("8.589934592e+09", 8L << 30)]
    [InlineData("8_589_934_592", 8L << 30)]
    [InlineData("0x200000000", 8L << 30)]
    [InlineData("8GiB", 8L << 30)]
    [InlineData("8Gi", 8L << 30)]
    [InlineData("1.5 gib", 3L << 29)]
    [InlineData("8GB", 8_000_000_000)]
    [InlineData("-1", -1)]
    public void Sizes(string text, long bytes) => Assert.Equal(bytes, Read($"quota-backend-bytes: {text}").QuotaBackendBytes);

    [Theory]
    [InlineData("7d", 168)]
    [InlineData("1d12h", 36)]
    [InlineData("90m", 1.5)]
    [InlineData("2", 2)]
    [InlineData("2.0", 2)]
    public void Retentions(string text, double hours) => Assert.Equal(TimeSpan.FromHours(hours), Read($"auto-compaction-retention: {text}").AutoCompaction.RetentionPeriod);

    [Theory]
    [InlineData("yes", true)]
    [InlineData("On", true)]
    [InlineData("NO", false)]
    [InlineData("off", false)]
    public void Booleans(string text, bool value) => Assert.Equal(value, Read($"enable-grpc-gateway: {text}\nname: no").EnableGrpcGateway);

    [Fact]
    public void Zero_selects_the_default_and_large_values_are_capped()
    {
        var options = Read(
            """
            ---
            Log-Level: WARN
            auth-token-ttl: 0
            max-txn-ops: 0
            max-concurrent-streams: 0
            max-request-bytes: 4294967296
            experimental-compaction-batch-limit: 0
            grpc-keepalive-interval: 7.2e+12
            experimental-warning-apply-duration: 2e+08
            auto-compaction-mode: revision
            auto-compaction-retention: 1e+06
            postgres-allow-loss: [fsync]
            ---
            """);
        Assert.Equal((LogLevel.Warning, TimeSpan.FromMinutes(5), 128, 1000), (options.LogLevel, options.AuthTokenTtl, options.MaxTxnOps, options.CompactionBatchLimit));
        Assert.Equal(((uint)int.MaxValue, 1023 << 20, 1_000_000), (options.MaxConcurrentStreams, options.MaxRequestBytes, options.AutoCompaction.RetentionRevisions));
        Assert.Equal((TimeSpan.FromHours(2), TimeSpan.FromMilliseconds(200), DurabilityChecks.Fsync), (options.PingInterval, options.WarningApplyDuration, options.Postgres.WaivedChecks));
    }

    [Fact]
    public void Sections_can_be_merged()
    {
        var options = Read("client-transport-security: &tls\n  cert-file: a\n  key-file: b\npeer-transport-security:\n  cert-file: c\n  <<: *tls");
        Assert.Equal(("c", "b"), (options.PeerTls.CertificateFile, options.PeerTls.KeyFile));
    }

    [Fact]
    public void A_template_may_fill_in_an_ipv6_address_without_brackets() =>
        Assert.Equal(["https://[fd00::1]:2380"], Read("initial-advertise-peer-urls: https://fd00::1:2380").AdvertisedPeerUrls);

    [Fact]
    public void A_file_may_be_utf16_with_crlf()
    {
        File.WriteAllText(_file, "name: one\r\nmax-txn-ops: 7\r\n", Encoding.Unicode);
        Assert.Equal(
            7, ServerSettings.Read(new Dictionary<string, string>(), _file, new Dictionary<string, string>(), _warnings.Add).MaxTxnOps);
    }

    [Theory]
    [InlineData("# nothing", "contains no settings")]
    [InlineData("client-transport-security:\n  ca-file:", "ca-file is not a setting and has no value")]
    [InlineData("backup-url: bucket/granary", "the backup goes to the local directory /")]
    [InlineData("data-dir: ~/granary", "~ is not expanded")]
    [InlineData("client-transport-security:\n  client-cert-auth: true", "clients connect without a certificate")]
    [InlineData("engine: postgres\npostgres: host=db\npeer-auto-tls: true", "any process that reaches it has full access")]
    [InlineData("listen-orleans-url: http://127.0.0.1:30000", "any process on this machine has full access")]
    [InlineData("listen-orleans-url: http://0.0.0.0:30000", "any process that reaches it has full access")]
    [InlineData("max-request-bytes: 4GiB", "each log segment 1024 MiB")]
    public void A_probable_mistake_is_a_warning(string yaml, string warning) =>
        Assert.Contains(warning, Assert.Single(Read(yaml).Advisories.Concat(_warnings)), StringComparison.Ordinal);

    [Theory]
    [InlineData("\tcert-file: a", "line 81: a tab cannot indent")]
    [InlineData("client-transport-security:\n  cert-file: a\n\tkey-file: b", "line 83: a tab cannot indent")]
    [InlineData("client-transport-security:\n\tcert-file: a", "line 82: a tab cannot indent")]
    [InlineData("data-dir: 'open", "line 81: this is not valid YAML")]
    [InlineData("data-dir: a: b", "line 81: this is not valid YAML")]
    [InlineData("cors: [a, b", "line 81: this is not valid YAML")]
    [InlineData("quota-backend-bytes: 8 gallons", "is not a size")]
    [InlineData("max-txn-ops: 1.000", "write 1000 or 1")]
    [InlineData("max-txn-ops: 1.5", "is not a non-negative number")]
    [InlineData("grpc-keepalive-interval: 99999999999999h", "is not a duration")]
    [InlineData("client-transport-security:\n  ca-file: ca.pem", "it is now called trusted-ca-file")]
    public void An_error_names_its_line_or_its_setting(string yaml, string problem) => Assert.Contains(
        problem, Assert.Throws<SettingsException>(() => Read($"name: one\n{string.Concat(Enumerable.Repeat("# comment\n", 79))}{yaml}\nlog-level: info\n")).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("engine: postgresql://me:secret@db/store")]
    [InlineData("engine: postgres\npostgres: Host=db;\nPassword=secret: x")]
    [InlineData("engine: postgres\npostgres: host=db password=a secret")]
    [InlineData("engine: postgres\npostgres: 'Host=db;Password=secret")]
    public void No_error_of_a_file_shows_a_password(string yaml) =>
        Assert.DoesNotContain("secret", Assert.Throws<SettingsException>(() => Read(yaml)).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("--postgres", "host=db", "password=a", "secret")]
    [InlineData("--postgress=postgresql://me:secret@db")]
    public async Task No_error_of_the_command_line_shows_a_password(params string[] arguments)
    {
        var run = await Tool.Granary(TestContext.Current.CancellationToken, ["--engine=postgres", .. arguments]);
        Assert.Equal(2, run.ExitCode);
        Assert.DoesNotContain("secret", run.All, StringComparison.Ordinal);
        Assert.DoesNotContain("password=", run.All, StringComparison.Ordinal);
    }

    private ServerOptions Read(string yaml)
    {
        File.WriteAllText(_file, yaml);
        return ServerSettings.Read(new Dictionary<string, string>(), _file, new Dictionary<string, string>(), _warnings.Add);
    }
}
