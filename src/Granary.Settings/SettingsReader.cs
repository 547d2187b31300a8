using System.Collections;
using Granary.Replication.Engines;

namespace Granary.Settings;

/// <summary>
/// Builds the options from flags and environment variables, or from a configuration file, which is then the only source. Setting one option by both a flag and
/// a variable is an error, because it would be unclear which one applies.
/// </summary>
internal static class SettingsReader
{
    // Above this, a request no longer fits into a log segment of the default size.
    private const int LargeRequestBytes = 32 << 20;

    private const string TracingSwitch = "enable-distributed-tracing";

    private static readonly Flag LogFormatFlag = Flags.Effective.Single(static flag => flag.Name == "log-format");

    /// <param name="flags">Flags as given, by name.</param>
    /// <param name="configFile">The file, if one was named by flag.</param>
    /// <param name="environment">The environment's variables.</param>
    /// <param name="parser">Returns the parser of the connection string, if the engine needs one.</param>
    /// <param name="warn">Receives warnings about settings that are ignored.</param>
    /// <exception cref="SettingsException">A setting cannot be used.</exception>
    public static ServerOptions Read(
        IReadOnlyDictionary<string, string> flags, string? configFile, IDictionary environment, Func<IConnectionStringParser> parser,
        Action<string> warn)
    {
        configFile ??= SettingSources.NamedIn(environment, SettingSources.ConfigFileVariable);

        // Defer the warnings, so that an invalid setting produces only its one error line.
        var warnings = new List<string>();
        var values = configFile is null ? SettingSources.FromFlagsAndEnvironment(flags, environment, warnings.Add) : SettingSources.FromFile(configFile, flags, warnings.Add);
        var options = Apply(values, environment, parser, warnings.Add);
        warnings.ForEach(warn);
        return options;
    }

    /// <summary>Determines the log format, as far as possible before the other settings are read.</summary>
    /// <param name="flag">The flag's value, if it is given.</param>
    /// <param name="configFile">The file, if one was named by flag.</param>
    /// <param name="environment">The environment's variables.</param>
    public static LogFormat LogFormatOf(string? flag, string? configFile, IDictionary environment)
    {
        var given = flag ?? SettingSources.NamedIn(environment, LogFormatFlag.EnvironmentVariable);
        try
        {
            if ((configFile ?? SettingSources.NamedIn(environment, SettingSources.ConfigFileVariable)) is { } file)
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
                throw new SettingsException($"'{name}' is not a setting; {SettingSources.Suggestion(name)}");
            }
        }
    }

    private static ServerOptions Apply(
        List<Setting> settings, IDictionary environment, Func<IConnectionStringParser> parser, Action<string> warn)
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
                var problem = PasswordText.MayBeIn(setting.Value)
                    ? "the value is invalid, and is not shown because it may contain a password"
                    : exception.Message;
                throw new SettingsException($"{setting.Source}: {problem}");
            }
        }

        if (settings.Exists(setting => setting.Flag.Name == "listen-client-urls")
            && !settings.Exists(setting => setting.Flag.Name == "advertise-client-urls"))
        {
            throw new SettingsException("--advertise-client-urls is required when --listen-client-urls is set explicitly");
        }

        if (options.PersistLeaseCheckpoints && !options.LeaseCheckpoints)
        {
            throw new SettingsException(
                "--experimental-enable-lease-checkpoint-persist (LeaseCheckpointPersist) requires " +
                "--experimental-enable-lease-checkpoint (LeaseCheckpoint)");
        }

        if (options.EnableGrainDashboard && !(options.EnableConsole && options.EnableGrpcGateway))
        {
            throw new SettingsException("--enable-grain-dashboard is part of the console, and requires --enable-console and --enable-grpc-gateway");
        }

        options = SecretSettings.Apply(options);
        string[] advisories =
        [
            .. settings.Where(StartsWithTilde).Select(TildeAdvisory),
            .. TlsChecks.OfClients(options),
            .. GatewayChecks.Check(options),
            .. CheckRequestSize(options),
        ];
        options = options with { Advisories = advisories };
        options = EngineChoice.BySettings(options, settings, warn);
        options = WithPostgres(options, environment, parser);
        CheckTimes(options.Times);
        StoreHostingOptions.Check(options);
        options = options with { Stores = options.Stores with { Advisories = [.. StoreHostingOptions.AdvisoriesFor(options, settings)] } };
        BackupSettings.Check(options, settings, warn);
        RestoreSettings.Check(options);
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

    private static ServerOptions WithPostgres(ServerOptions options, IDictionary environment, Func<IConnectionStringParser> parser)
    {
        var postgres = options.Postgres;
        if (options.Engine == Engine.Postgres && postgres.ConnectionString.Length == 0 && !parser().IsIn(environment))
        {
            throw new SettingsException("--engine=postgres needs the connection string of the database: set --postgres, GRANARY_POSTGRES, postgres in the configuration file, or PGHOST and the other PG* variables");
        }

        if (options.Engine != Engine.Postgres && postgres.ConnectionString.Length > 0)
        {
            throw new SettingsException("--postgres is for --engine=postgres: without it the log would be in the data directory");
        }

        try
        {
            var connectionString = options.Engine == Engine.Postgres ? parser().Normalize(postgres.ConnectionString, environment) : "";
            return options with { Postgres = postgres with { ConnectionString = connectionString } };
        }
        catch (FormatException exception)
        {
            throw new SettingsException($"--postgres: the connection string cannot be used: {exception.Message}");
        }
    }

    // etcd's limits and messages.
    private static void CheckTimes(ClusterTimes times)
    {
        if (times.ElectionTimeout < 5 * times.HeartbeatInterval)
        {
            throw new SettingsException(
                $"--election-timeout[{times.ElectionTimeout.TotalMilliseconds}ms] should be at least as 5 times as " +
                $"--heartbeat-interval[{times.HeartbeatInterval.TotalMilliseconds}ms]");
        }

        if (times.ElectionTimeout > TimeSpan.FromSeconds(50))
        {
            throw new SettingsException(
                $"--election-timeout[{times.ElectionTimeout.TotalMilliseconds}ms] is too long, and should be set less than 50000ms");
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

    private static string[] CheckRequestSize(ServerOptions options) => options is { Engine: Engine.Embedded or Engine.Raft, MaxRequestBytes: > LargeRequestBytes }
        ? [$"--max-request-bytes makes each log segment {LogSizes.For("", options.MaxRequestBytes).SegmentBytes >> 20} MiB large, " +
        "and the disk must hold at least three"]
        : [];
}
