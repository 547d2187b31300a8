using System.Net.Security;
using System.Text.RegularExpressions;
using Granary.Hosting;
using Granary.Settings;
using Granary.TestSupport;

namespace Granary.Server.Tests.Configuration;

/// <summary>Each of etcd's flags is supported, ignored or rejected as the reference says, wherever it is set.</summary>
public sealed partial class SettingsTests : IDisposable
{
    // Flags that the help of etcd 3.5, which the test reads, does not list. They come from the sources of other versions.
    private const string OfOtherVersions =
        """
        backend-bbolt-freelist-type bootstrap-defrag-threshold-megabytes cluster-active-size cluster-remove-delay cluster-sync-interval
        compact-hash-check-time compaction-batch-limit compaction-sleep-interval config corrupt-check-time debug discovery-cacert discovery-cert
        discovery-dial-timeout discovery-endpoints discovery-insecure-skip-tls-verify discovery-insecure-transport discovery-keepalive-time
        discovery-keepalive-timeout discovery-key discovery-password discovery-request-timeout discovery-token discovery-user
        distributed-tracing-address distributed-tracing-instance-id distributed-tracing-sampling-rate distributed-tracing-service-name
        downgrade-check-time enable-distributed-tracing experimental-backend-bbolt-freelist-type experimental-snapshot-catchup-entries
        experimental-max-learners experimental-warning-unary-request-duration feature-gates force log-format log-output log-package-levels max-learners max-result-buffer
        max-retry-attempts memory-mlock next-cluster-version-compatible peer-election-timeout peer-heartbeat-interval
        peer-skip-client-san-verification retry-interval snapshot snapshot-catchup-entries v vv warning-apply-duration
        warning-unary-request-duration watch-progress-notify-interval
        """;

    private static readonly string[] OfThePrograms = ["config-file", "version", "help"];

    private readonly string _file = Path.Combine(Directory.CreateTempSubdirectory("granary-settings-").FullName, "etcd.yml");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>The sources of a setting.</summary>
    public enum Source
    {
        Flag,
        Environment,
        File,
    }

    public void Dispose() => Directory.Delete(Path.GetDirectoryName(_file)!, recursive: true);

    [Fact]
    [Needs(Need.Etcd)]
    public async Task Every_flag_that_etcd_names_in_its_help_is_known()
    {
        var help = await Tool.End(Tool.Start(EtcdBinaries.Etcd, ["--help"]), Cancellation);
        var named = HelpedFlag().Matches(help.All).Select(match => match.Groups[1].Value).ToList();
        Assert.True(named.Count > 100, help.All);
        Assert.Empty(named.Concat(OfOtherVersions.Split([' ', '\n', '\r'], StringSplitOptions.RemoveEmptyEntries)).Except(Known()));
    }

    [Fact]
    public void A_store_with_too_little_memory_is_refused()
    {
        var refused = Assert.Throws<SettingsException>(() => Read(Source.Flag, "store-memory-bytes", "12582911"));
        Assert.Contains("is too little: the store needs 12582912 bytes", refused.Message, StringComparison.Ordinal);
        Assert.Equal(12582912, Read(Source.Flag, "store-memory-bytes", "12582912").Options.StoreMemoryBytes);
        Assert.Equal(0, Read(Source.Flag, "store-memory-bytes", "12582912").Options.CacheGrowthBytes);
    }

    [Fact]
    public void Cipher_suites_go_by_the_names_that_etcd_takes()
    {
        var read = Read(Source.Flag, "cipher-suites", "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256");
        Assert.Equal(
            [TlsCipherSuite.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256, TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256], read.Options.Tls.CipherSuites);
    }

    [Theory]
    [InlineData("enable-console")]
    [InlineData("enable-grpc-gateway")]
    public void The_grain_dashboard_without_the_console_is_refused(string needed)
    {
        var refused = Assert.Throws<SettingsException>(() => ServerSettings.Read(
            new Dictionary<string, string> { ["enable-grain-dashboard"] = "true", [needed] = "false" }, null, new Dictionary<string, string>(), static _ => { }));
        Assert.Contains(needed, refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_reference_states_how_each_flag_is_handled()
    {
        var page = (await File.ReadAllTextAsync(Path.Combine(Repository.Root, "docs", "reference", "flags.md"), Cancellation))
            .Split("## etcd's flags");

        // A row's notes may mention other flags.
        var reference =
            from section in page[1].Split("\n### ").Skip(1)
            let lines = section.Split('\n')
            from line in lines
            from match in ReferredFlag().Matches(line.StartsWith('|') ? line.Split('|')[1] : line)
            select (Name: match.Groups[1].Value, Fate: lines[0].ToLowerInvariant());
        var actual = OfThePrograms.Select(name => (name, "supported"))
            .Concat(Flags.Effective.Where(flag => !flag.IsOwn).Select(flag => (flag.Name, "supported")))
            .Concat(EtcdFlags.All.Select(flag => (flag.Name, flag.Error is null ? "ignored" : "refused")));
        Assert.Equal(actual.Order(), reference.Order());
    }

    [Theory]
    [InlineData("initial-cluster-state", "other", "neither new nor existing")]
    [InlineData("force-new-cluster", "perhaps", "neither true nor false")]
    [InlineData("discovery", "https://discovery.etcd.io/1", "requests member discovery")]
    [InlineData("discovery-srv", "example.com", "requests member discovery")]
    [InlineData("proxy", "on", "asks for a proxy")]
    [InlineData("enable-v2", "true", "version 2")]
    [InlineData("experimental-enable-v2v3", "/v2", "version 2")]
    [InlineData("feature-gates", "Teleport=true", "no feature \"Teleport\"")]
    [InlineData("feature-gates", "CompactHashCheck", "neither true nor false")]
    public void An_unsupported_setting_is_rejected_wherever_it_is_set(string name, string value, string reason)
    {
        foreach (var source in Enum.GetValues<Source>())
        {
            var refused = Assert.Throws<SettingsException>(() => Read(source, name, value));
            Assert.StartsWith(SourceOf(source, name), refused.Message, StringComparison.Ordinal);
            Assert.Contains(reason, refused.Message, StringComparison.Ordinal);
            Assert.DoesNotContain('\n', refused.Message);
        }
    }

    [Theory]
    [InlineData("initial-cluster", "a=http://10.0.0.1:2380, b = http://10.0.0.2:2380/,", true)]
    [InlineData("initial-cluster", "one=http://10.0.0.1:2380,one=http://10.0.0.2:2380", false)]
    [InlineData("initial-cluster-state", "existing", true)]
    [InlineData("initial-cluster-state", "new", false)]
    [InlineData("force-new-cluster", "true", false)]
    public void Several_members_or_an_existing_cluster_select_the_Raft_engine(string name, string value, bool isRaft) =>
        Assert.All(Enum.GetValues<Source>(), source => Assert.Equal(isRaft ? Engine.Raft : Engine.Embedded, Read(source, name, value).Options.Engine));

    [Theory]
    [InlineData("initial-cluster: a=http://a:1,b=http://a:1", "http://a:1 occurs twice")]
    [InlineData("initial-cluster: a=http://a:1,b", "\"b\" is not NAME=URL")]
    [InlineData("initial-cluster: a=http://a:1,b=b", "\"b\" is not a URL")]
    [InlineData("initial-cluster: a=http://a:1,b=http://b:1\nengine: memory", "asks for a member of a Raft cluster")]
    [InlineData("witness: true\nengine: postgres", "asks for a member of a Raft cluster")]
    [InlineData("force-new-cluster: true\nengine: postgres", "asks for a member of a Raft cluster")]
    [InlineData("engine: raft\nlisten-peer-urls: unix://peer", "specify an address and a port")]
    public void Cluster_settings_that_cannot_work_are_refused(string yaml, string reason) =>
        Assert.Contains(reason, Assert.Throws<SettingsException>(() => ReadFile(yaml)).Message, StringComparison.Ordinal);

    [Fact]
    public void Members_that_share_a_log_may_be_started_as_those_of_an_etcd_are()
    {
        var settings = new Dictionary<string, string>
        {
            ["name"] = "one",
            ["engine"] = "postgres",
            ["postgres"] = "Host=db.example;Username=granary",
            ["listen-peer-urls"] = "http://10.0.0.1:2380",
            ["initial-advertise-peer-urls"] = "http://10.0.0.1:2380",
            ["initial-cluster"] = "one=http://10.0.0.1:2380,two=http://10.0.0.2:2380",
            ["initial-cluster-state"] = "existing",
        };
        Assert.Equal(Engine.Postgres, ServerSettings.Read(settings, null, new Dictionary<string, string>(), static _ => { }).Engine);

        File.WriteAllLines(_file, settings.Select(static setting => $"{setting.Key}: '{setting.Value}'").Reverse());
        Assert.Equal(Engine.Postgres,
            ServerSettings.Read(new Dictionary<string, string>(), _file, new Dictionary<string, string>(), static _ => { }).Engine);

        settings["initial-cluster-state"] = "other";
        Assert.Throws<SettingsException>(() => ServerSettings.Read(settings, null, new Dictionary<string, string>(), static _ => { }));
    }

    [Theory]
    [InlineData("proxy", "off")]
    [InlineData("enable-v2", "false")]
    public void A_harmless_value_of_an_unsupported_flag_is_ignored_and_reported(string name, string value)
    {
        foreach (var source in Enum.GetValues<Source>())
        {
            Assert.StartsWith(SourceOf(source, name), Assert.Single(Read(source, name, value).Warnings), StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData("StopGRPCServiceOnDefrag=true, InitialCorruptCheck=true,LeaseCheckpoint=false,PriorityRequest=true", true)]
    [InlineData("InitialCorruptCheck=false", false)]
    [InlineData("AllBeta=true", false)]
    public void Features_are_switched_by_their_names_in_etcd(string value, bool isOn)
    {
        foreach (var source in Enum.GetValues<Source>())
        {
            var (options, warnings) = Read(source, "feature-gates", value);
            Assert.Equal(isOn, options.InitialCorruptCheck);
            Assert.Empty(warnings);
        }
    }

    [Theory]
    [InlineData("experimental-enable-lease-checkpoint", "true", true)]
    [InlineData("feature-gates", "LeaseCheckpointPersist=true,LeaseCheckpoint=true", true)]
    [InlineData("feature-gates", "AllAlpha=true", true)]
    [InlineData("feature-gates", "LeaseCheckpoint=false,AllAlpha=true", false)]
    public void Lease_checkpoints_are_switched_by_flag_or_feature_gate(string name, string value, bool isOn)
    {
        foreach (var source in Enum.GetValues<Source>())
        {
            var (options, warnings) = Read(source, name, value);
            Assert.Equal(isOn, options.LeaseCheckpoints);
            Assert.Empty(warnings);
        }
    }

    [Theory]
    [InlineData("experimental-enable-lease-checkpoint-persist", "true")]
    [InlineData("feature-gates", "LeaseCheckpointPersist=true")]
    public void Persisting_lease_checkpoints_requires_them(string name, string value) =>
        Assert.All(Enum.GetValues<Source>(), source =>
            Assert.Matches("requires --experimental", Assert.Throws<SettingsException>(() => Read(source, name, value)).Message));

    [Fact]
    public void A_flag_without_effect_is_ignored_and_reported_for_any_value()
    {
        foreach (var flag in EtcdFlags.All.Where(flag => flag.Error is null))
        {
            foreach (var source in Enum.GetValues<Source>().Where(source => !flag.IsInFilesOnly || source == Source.File))
            {
                Assert.StartsWith(SourceOf(source, flag.Name), Assert.Single(Read(source, flag.Name, "10").Warnings), StringComparison.Ordinal);
            }
        }
    }

    [Fact]
    public void An_empty_value_is_none()
    {
        foreach (var flag in EtcdFlags.All.Where(flag => !flag.IsInFilesOnly))
        {
            foreach (var source in Enum.GetValues<Source>())
            {
                Assert.Empty(Read(source, flag.Name, "").Warnings);
            }
        }
    }

    [Fact]
    public void A_flag_without_effect_and_its_environment_variable_together_are_an_error_as_well() =>
        Assert.Throws<SettingsException>(() => ServerSettings.Read(
        new Dictionary<string, string> { ["snapshot-count"] = "1" }, null, new Dictionary<string, string> { ["ETCD_SNAPSHOT_COUNT"] = "1" }, static _ => { }));

    [Fact]
    public void A_file_that_spells_out_etcds_defaults_is_taken()
    {
        var (options, warnings) = ReadFile(
            """
            name: 'one'
            data-dir:
            grpc-keepalive-interval: 7200000000000
            cors:
            discovery:
            discovery-fallback: 'proxy'
            initial-cluster:
            initial-cluster-state: 'new'
            force-new-cluster: false
            proxy: 'off'
            proxy-failure-wait: 5000
            cipher-suites: []
            log-outputs: [stderr]
            client-transport-security:
              cert-file:
              client-cert-auth: false
              auto-tls: False
            peer-transport-security:
              allowed-cn:
            socket-options:
              reuse-port: true
            """);
        Assert.Equal(("one", "one.granary"), (options.Name, options.EffectiveDataDirectory));
        Assert.Null(options.CorsOrigins);
        Assert.Equal(TimeSpan.FromHours(2), options.PingInterval);
        Assert.Equal(
            ["discovery-fallback", "proxy", "proxy-failure-wait", "log-outputs", "socket-options"],
            warnings.Select(warning => warning.Split(' ')[1]));
    }

    [Theory]
    [InlineData("listen-metrics-urls: https://127.0.0.1:1\nclient-transport-security:\n  cert-file: server.crt", "--cert-file and --key-file must be set together")]
    [InlineData("peer-transport-security:\n  tls: true", "there is no setting \"peer-tls\"")]
    [InlineData("client-transport-security:\n  tls: true", "there is no setting \"tls\"")]
    [InlineData("discovery-config:\n  endpoints: [http://10.0.0.1:2379]", "discovery-config.endpoints: requests member discovery")]
    [InlineData("discovery-configuration: x", "there is no setting \"discovery-configuration\"")]
    public void An_unsupported_section_of_a_file_is_rejected(string yaml, string reason) =>
        Assert.Contains(reason, Assert.Throws<SettingsException>(() => ReadFile(yaml)).Message, StringComparison.Ordinal);

    [Fact]
    public void The_peer_flags_of_a_single_server_are_kept_for_its_growth()
    {
        // The flags with which kubeadm starts etcd.
        var warnings = new List<string>();
        var flags = new Dictionary<string, string>
        {
            ["listen-peer-urls"] = "https://10.0.0.1:2380",
            ["initial-advertise-peer-urls"] = "https://10.0.0.1:2380",
            ["initial-cluster"] = "default=https://10.0.0.1:2380",
            ["peer-cert-file"] = "/etc/kubernetes/pki/etcd/peer.crt",
            ["peer-key-file"] = "/etc/kubernetes/pki/etcd/peer.key",
            ["peer-trusted-ca-file"] = "/etc/kubernetes/pki/etcd/ca.crt",
            ["peer-client-cert-auth"] = "true",
            ["experimental-initial-corrupt-check"] = "true",
            ["snapshot-count"] = "10000",
        };
        var options = ServerSettings.Read(flags, null, new Dictionary<string, string>(), warnings.Add);
        Assert.Equal(["--snapshot-count"], warnings.Select(static warning => warning.Split(' ')[0]));
        Assert.Equal((Engine.Embedded, flags["peer-cert-file"]), (options.Engine, options.PeerTls.CertificateFile));
    }

    private static IEnumerable<string> Known() =>
        OfThePrograms.Concat(Flags.Effective.Select(flag => flag.Name)).Concat(EtcdFlags.All.Where(flag => !flag.IsInFilesOnly).Select(flag => flag.Name));

    private string SourceOf(Source source, string name) => source switch
    {
        Source.Flag => $"--{name}",
        Source.Environment => Flag.VariableOf("ETCD_", name),
        _ => $"{_file}: {name}",
    };

    private (ServerOptions Options, List<string> Warnings) Read(Source source, string name, string value)
    {
        var warnings = new List<string>();
        return source switch
        {
            Source.Flag =>
                (ServerSettings.Read(
                    new Dictionary<string, string> { [name] = value }, null, new Dictionary<string, string>(), warnings.Add), warnings),
            Source.Environment => (ServerSettings.Read(
                new Dictionary<string, string>(), null, new Dictionary<string, string> { [Flag.VariableOf("ETCD_", name)] = value }, warnings.Add), warnings),
            _ => ReadFile($"{name}: '{value}'"),
        };
    }

    [Theory]
    [InlineData("name: one\nname: two", "two")]
    [InlineData("initial-cluster-token: &same two\nname: *same", "two")]
    [InlineData("{ \"name\": \"null\" }", "null")]
    [InlineData("name: !!str 2", "2")]
    [InlineData("name: ~", "default")]
    [InlineData("# nothing", "default")]
    [InlineData("---", "default")]
    public void A_file_is_read_as_YAML_has_it(string yaml, string name) => Assert.Equal(name, ReadFile(yaml).Options.Name);

    [Theory]
    [InlineData("- name", "line 1: settings are written as name: value")]
    [InlineData("name: one\ndata-dir: *other", "line 2: there is no anchor &other")]
    [InlineData("name: !env HOST", "line 1: the tag !env has no meaning here")]
    [InlineData("name: \"\\Uffffffff\"", "line 1: ")]
    [InlineData("[a]: b", "line 1: a setting's name must be a string")]
    [InlineData("name: one\n---\nname: two", "line 2: ")]
    [InlineData("name: [[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]", "line 1: this is nested too deeply")]
    public void A_file_that_is_no_list_of_settings_is_refused(string yaml, string reason) =>
        Assert.Contains(reason, Assert.Throws<SettingsException>(() => ReadFile(yaml)).Message, StringComparison.Ordinal);

    private (ServerOptions Options, List<string> Warnings) ReadFile(string yaml)
    {
        var warnings = new List<string>();
        File.WriteAllText(_file, yaml);
        return (ServerSettings.Read(new Dictionary<string, string>(), _file, new Dictionary<string, string>(), warnings.Add), warnings);
    }

    [GeneratedRegex("^ +--([a-z0-9-]+)", RegexOptions.Multiline)]
    private static partial Regex HelpedFlag();

    [GeneratedRegex("`(?:--)?([a-z0-9-]+)`")]
    private static partial Regex ReferredFlag();
}
