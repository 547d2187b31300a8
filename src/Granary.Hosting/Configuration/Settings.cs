using System.Collections;
using System.Security.Authentication;
using Granary.Replication.Postgres.ConnectionStrings;

namespace Granary.Hosting.Configuration;

/// <summary>
/// Builds the options from flags and environment variables, or from a configuration file, which is then the only source. Setting one option by both a flag and
/// a variable is an error, because it would be unclear which one applies.
/// </summary>
internal static class Settings
{
    private const string ConfigFileVariable = "ETCD_CONFIG_FILE";

    // Above this, a request no longer fits into a log segment of the default size.
    private const int LargeRequestBytes = 32 << 20;

    private const string TracingSwitch = "enable-distributed-tracing";

    private static readonly Flag LogFormatFlag = Flags.Effective.Single(static flag => flag.Name == "log-format");

    /// <param name="flags">Flags as given, by name.</param>
    /// <param name="configFile">The file, if one was named by flag.</param>
    /// <param name="environment">The environment's variables.</param>
    /// <param name="warn">Receives warnings about settings that are ignored.</param>
    /// <exception cref="SettingsException">A setting cannot be used.</exception>
    public static ServerOptions Read(
        IReadOnlyDictionary<string, string> flags, string? configFile, IDictionary environment, Action<string> warn)
    {
        configFile ??= NamedIn(environment, ConfigFileVariable);

        // Defer the warnings, so that an invalid setting produces only its one error line.
        var warnings = new List<string>();
        var values = configFile is null ? FromFlagsAndEnvironment(flags, environment, warnings.Add) : FromFile(configFile, flags, warnings.Add);
        var options = Apply(values, environment, warnings.Add);
        warnings.ForEach(warn);
        return options;
    }

    /// <summary>Determines the log format, as far as possible before the other settings are read.</summary>
    /// <param name="flag">What the flag says, if it is given.</param>
    /// <param name="configFile">The file, if one was named by flag.</param>
    /// <param name="environment">The environment's variables.</param>
    public static LogFormat LogFormatOf(string? flag, string? configFile, IDictionary environment)
    {
        var given = flag ?? NamedIn(environment, LogFormatFlag.EnvironmentVariable);
        try
        {
            if ((configFile ?? NamedIn(environment, ConfigFileVariable)) is { } file)
            {
                given = ConfigFile.Read(file).FindLast(static entry => entry.Key == LogFormatFlag.Name).Value as string;
            }
        }
        catch (SettingsException)
        {
            // The file is unreadable, so its log format is unknown.
        }

        try
        {
            return given is null ? LogFormat.Text : LogFormatFlag.Apply(new ServerOptions(), given).LogFormat;
        }
        catch (FormatException)
        {
            return LogFormat.Text;
        }
    }

    /// <summary>Checks that each name is the name of a flag.</summary>
    /// <exception cref="SettingsException">A name is unknown.</exception>
    public static void CheckNames(IEnumerable<string> names)
    {
        foreach (var name in names)
        {
            if (!Flags.Effective.Any(flag => flag.Name == name))
            {
                throw new SettingsException($"'{name}' is not a setting; {Suggestion(name)}");
            }
        }
    }

    private static string Suggestion(string unknown) => Spelling.Closest(unknown, Flags.Effective.Select(static flag => flag.Name)) is { } name
        ? $"did you mean \"{name}\"?"
        : "settings have the names that granary serve --help lists, without the dashes";

    private static string? NamedIn(IDictionary environment, string variable) => environment[variable] as string is { Length: > 0 } value ? value : null;

    private static List<Setting> FromFlagsAndEnvironment(
        IReadOnlyDictionary<string, string> flags, IDictionary environment, Action<string> warn)
    {
        var settings = new List<Setting>();
        foreach (var flag in Flags.Effective)
        {
            if (Find(flag.Name, flag.EnvironmentVariable) is ({ Length: > 0 } value, var source))
            {
                settings.Add(new Setting(flag, value, source));
            }
        }

        var hasMembers = settings.Any(static setting => SharesLog(setting.Flag.Name, setting.Value));
        foreach (var flag in EtcdFlags.All.Where(static flag => !flag.IsInFilesOnly))
        {
            if (Find(flag.Name, flag.EnvironmentVariable) is ({ Length: > 0 } value, var source))
            {
                flag.Check(value, source, hasMembers);
                warn($"{source} has no meaning here and is ignored");
            }
        }

        var known = Flags.Effective.Select(static flag => flag.EnvironmentVariable).Concat(EtcdFlags.All.Select(static flag => flag.EnvironmentVariable)).ToHashSet();
        foreach (string variable in environment.Keys)
        {
            if (variable.StartsWith("ETCD_", StringComparison.Ordinal) && variable != ConfigFileVariable && !known.Contains(variable))
            {
                warn($"environment variable {variable} has no meaning here and is ignored");
            }
        }

        return settings;

        (string Value, string Source)? Find(string name, string variable)
        {
            var fromEnvironment = NamedIn(environment, variable);
            if (!flags.TryGetValue(name, out var given))
            {
                return fromEnvironment is null ? null : (fromEnvironment, variable);
            }

            return fromEnvironment is null
                ? (given, $"--{name}")
                : throw new SettingsException($"conflicting environment variable {variable} is shadowed by --{name}: unset one of the two");
        }
    }

    private static List<Setting> FromFile(string path, IReadOnlyDictionary<string, string> flags, Action<string> warn)
    {
        if (flags.Count > 0)
        {
            warn($"{path} is the only source of settings: all other flags are ignored");
        }

        var entries = ConfigFile.Read(path);
        if (entries.Count == 0)
        {
            warn($"{path} contains no settings: the server starts with the defaults");
        }

        var settings = new List<Setting>();
        var hasMembers = entries.Exists(static entry => SharesLog(entry.Key, entry.Value as string));
        foreach (var (name, value) in entries)
        {
            // A connection string that was wrapped onto the next line can end up as a name.
            var shownName = name.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_') || !hasMembers ? name : "(hidden)";
            var texts = ConfigFile.Texts($"{path}: {shownName}", value).ToList();
            if (Flags.Effective.FirstOrDefault(flag => flag.Name == name) is { } flag)
            {
                if (value is Dictionary<string, object?> { Count: > 0 })
                {
                    throw new SettingsException($"{path}: {name} needs a value, not a section");
                }

                // etcd's files have durations in nanoseconds.
                settings.AddRange(texts.Select(text => new Setting(
                    flag, flag.IsDuration && FlagValues.Number(text.Value) is { } number ? FormattableString.Invariant($"{number}ns") : text.Value, text.Source)));
            }
            else if (EtcdFlags.ByName.TryGetValue(name, out var etcdFlag))
            {
                texts.ForEach(text => etcdFlag.Check(text.Value, text.Source, hasMembers));
                if (texts.Count > 0)
                {
                    warn($"{path}: {name} has no meaning here and is ignored");
                }
            }
            else if (texts.Count == 0)
            {
                warn($"{path}: {shownName} is not a setting and has no value, so it is ignored");
            }
            else
            {
                // etcd ignores it. But a misspelled or obsolete TLS setting would leave the server open without notice.
                var remedy = name is "ca-file" or "peer-ca-file" ? "it is now called trusted-ca-file" : Suggestion(shownName);
                throw new SettingsException($"{path}: there is no setting \"{shownName}\"; {remedy}");
            }
        }

        return settings;
    }

    private static bool SharesLog(string name, string? value) => name == "engine" && nameof(Engine.Postgres).Equals(value, StringComparison.OrdinalIgnoreCase);

    private static ServerOptions Apply(List<Setting> settings, IDictionary environment, Action<string> warn)
    {
        var options = new ServerOptions();
        foreach (var setting in settings)
        {
            try
            {
                options = setting.Flag.Apply(options, setting.Value);
            }
            catch (FormatException exception)
            {
                var problem = PostgresConnectionString.MayContainPassword(setting.Value) ? "the value is invalid, and is not shown because it may contain a password" : exception.Message;
                throw new SettingsException($"{setting.Source}: {problem}");
            }
        }

        if (settings.Exists(setting => setting.Flag.Name == "listen-client-urls")
            && !settings.Exists(setting => setting.Flag.Name == "advertise-client-urls"))
        {
            throw new SettingsException("--advertise-client-urls is required when --listen-client-urls is set explicitly");
        }

        if (options.EnableGrainDashboard && !(options.EnableConsole && options.EnableGrpcGateway))
        {
            throw new SettingsException("--enable-grain-dashboard is part of the console, and requires --enable-console and --enable-grpc-gateway");
        }

        options = options with { Advisories = [.. settings.Where(StartsWithTilde).Select(TildeAdvisory), .. CheckTls(options), .. CheckRequestSize(options)] };
        if (options.Engine == Engine.Postgres)
        {
            options = options with { Advisories = [.. options.Advisories, .. CheckPeerTls(options)] };
        }
        else
        {
            // etcd deployments also pass these to a single member.
            settings.Where(static setting => setting.Flag.Name.StartsWith("peer-", StringComparison.Ordinal) && !FlagValues.IsFalse(setting.Value)).ToList()
                .ForEach(peers => warn($"{peers.Source} is for TLS between members, and is ignored without --engine=postgres"));
        }

        options = WithPostgres(options, environment);
        try
        {
            options = options with { AutoCompaction = Flags.AutoCompaction(options.AutoCompactionMode, options.AutoCompactionRetention) };
        }
        catch (FormatException exception)
        {
            throw new SettingsException($"auto-compaction-retention: {exception.Message}");
        }

        var traces = settings.LastOrDefault(setting => setting.Flag.Name.EndsWith(TracingSwitch, StringComparison.Ordinal));
        return traces is not null && FlagValues.Bool(traces.Value) ? options : options with { Tracing = null };
    }

    // As in etcd, requests time out after five seconds plus two election timeouts, and an election timeout must span five heartbeats.
    private static ServerOptions WithPostgres(ServerOptions options, IDictionary environment)
    {
        var postgres = options.Postgres;
        if (options.Engine == Engine.Postgres && postgres.ConnectionString.Length == 0 && !PostgresConnectionString.IsIn(environment))
        {
            throw new SettingsException("--engine=postgres needs the connection string of the database: set --postgres, GRANARY_POSTGRES, postgres in the configuration file, or PGHOST and the other PG* variables");
        }

        if (options.Engine != Engine.Postgres && postgres.ConnectionString.Length > 0)
        {
            throw new SettingsException("--postgres is for --engine=postgres: without it the log would be in the data directory");
        }

        if (postgres.LeaseTime < 5 * postgres.HeartbeatInterval)
        {
            throw new SettingsException(
                $"--election-timeout[{postgres.LeaseTime.TotalMilliseconds}ms] should be at least as 5 times as --heartbeat-interval[{postgres.HeartbeatInterval.TotalMilliseconds}ms]");
        }

        if (postgres.LeaseTime > TimeSpan.FromSeconds(50))
        {
            throw new SettingsException($"--election-timeout[{postgres.LeaseTime.TotalMilliseconds}ms] is too long, and should be set less than 50000ms");
        }

        try
        {
            var connectionString = options.Engine == Engine.Postgres ? PostgresConnectionString.Normalize(postgres.ConnectionString, environment) : "";
            return options with { Postgres = postgres with { ConnectionString = connectionString, RequestTimeout = TimeSpan.FromSeconds(5) + (2 * postgres.LeaseTime) } };
        }
        catch (FormatException exception)
        {
            throw new SettingsException($"--postgres: the connection string cannot be used: {exception.Message}");
        }
    }

    private static bool StartsWithTilde(Setting setting) => setting.Flag.Name switch
    {
        "data-dir" or "audit-log" or [.., '-', 'f', 'i', 'l', 'e'] => setting.Value.StartsWith('~'),
        "auth-token" => setting.Value.Contains("key=~", StringComparison.Ordinal),
        _ => false,
    };

    private static string TildeAdvisory(Setting setting) =>
        $"{setting.Source}: ~ is not expanded, so the path is below {Environment.CurrentDirectory}. Write the full path if you mean the home directory";

    /// <summary>Checks the TLS settings for clients, and returns warnings about them.</summary>
    private static string[] CheckTls(ServerOptions options)
    {
        var tls = options.Tls;
        if (options.AllListenUrls.FirstOrDefault(static url => url.IsSecure) is not { } secure)
        {
            return tls.RequiresClientCertificate
                ? ["--client-cert-auth and --trusted-ca-file have no effect, because no client URL uses TLS: clients connect without a certificate. Listen on https:// to require one"]
                : [];
        }

        MustBelongTogether(tls.CertificateFile, tls.KeyFile, "");
        if (!tls.HasCertificate && !tls.AutoTls)
        {
            throw new SettingsException($"cannot listen on {secure} without a certificate: set --cert-file and --key-file, or generate one with --auto-tls");
        }

        if (tls.ClientCertAuth && tls.TrustedCaFile is null)
        {
            throw new SettingsException("--client-cert-auth needs --trusted-ca-file, to verify client certificates");
        }

        if (tls.Protocols == SslProtocols.None)
        {
            throw new SettingsException("--tls-max-version is older than --tls-min-version");
        }

        if (tls.CipherSuites.Count > 0 && tls.MinVersion == SslProtocols.Tls13)
        {
            throw new SettingsException("--cipher-suites applies only to TLS 1.2, which --tls-min-version=TLS1.3 disables: remove one of the two");
        }

        return [];
    }

    /// <summary>Checks the TLS settings for peers, and returns warnings about them.</summary>
    private static string[] CheckPeerTls(ServerOptions options)
    {
        var tls = options.PeerTls;
        if (options.ListenPeerUrls.FirstOrDefault(static url => url.IsSecure) is not { } secure)
        {
            return tls.HasCertificate || tls.RequiresClientCertificate
                ? [$"the peer TLS settings have no effect, because {options.ListenPeerUrls[0]} does not use TLS: any process that reaches it has full access. Listen for peers on https://"]
                : [];
        }

        MustBelongTogether(tls.CertificateFile, tls.KeyFile, "peer-");
        MustBelongTogether(tls.ClientCertificateFile, tls.ClientKeyFile, "peer-client-");

        if (tls.ClientCertAuth && tls.TrustedCaFile is null)
        {
            throw new SettingsException("--peer-client-cert-auth needs --peer-trusted-ca-file, to verify members' certificates");
        }

        if (!tls.HasCertificate && !tls.AutoTls)
        {
            throw new SettingsException(
                $"cannot listen on {secure} without a certificate: set --peer-cert-file and --peer-key-file, or generate one with --peer-auto-tls");
        }

        return [];
    }

    private static string[] CheckRequestSize(ServerOptions options) => options is { Engine: Engine.Embedded, MaxRequestBytes: > LargeRequestBytes }
        ? [$"--max-request-bytes makes each log segment {Data.ServerStorage.LogOptions("", options.MaxRequestBytes).SegmentBytes >> 20} MiB large, and the disk must hold at least three"]
        : [];

    private static void MustBelongTogether(string? certificateFile, string? keyFile, string prefix)
    {
        if ((certificateFile is null) != (keyFile is null))
        {
            throw new SettingsException($"--{prefix}cert-file and --{prefix}key-file must be set together");
        }
    }

    /// <param name="Flag">The flag.</param>
    /// <param name="Value">Its value.</param>
    /// <param name="Source">Where it was set, for messages.</param>
    private sealed record Setting(Flag Flag, string Value, string Source);
}
