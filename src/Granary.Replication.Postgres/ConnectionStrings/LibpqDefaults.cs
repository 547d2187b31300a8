using System.Collections;

namespace Granary.Replication.Postgres.ConnectionStrings;

/// <summary>Fills in what a libpq connection string leaves out: first from the connection service file, then from the PG* variables.</summary>
internal static class LibpqDefaults
{
    private static readonly (string Variable, string Keyword)[] Variables =
    [
        ("PGHOST", "host"), ("PGHOSTADDR", "hostaddr"), ("PGPORT", "port"), ("PGDATABASE", "dbname"), ("PGUSER", "user"), ("PGPASSWORD", "password"),
        ("PGPASSFILE", "passfile"), ("PGOPTIONS", "options"), ("PGAPPNAME", "application_name"), ("PGCONNECT_TIMEOUT", "connect_timeout"),
        ("PGSSLMODE", "sslmode"), ("PGSSLCERT", "sslcert"), ("PGSSLKEY", "sslkey"), ("PGSSLROOTCERT", "sslrootcert"), ("PGSSLCRL", "sslcrl"),
        ("PGSSLCRLDIR", "sslcrldir"), ("PGSSLNEGOTIATION", "sslnegotiation"), ("PGSSLMINPROTOCOLVERSION", "ssl_min_protocol_version"),
        ("PGREQUIRESSL", "requiressl"), ("PGCHANNELBINDING", "channel_binding"), ("PGREQUIREAUTH", "require_auth"), ("PGREQUIREPEER", "requirepeer"),
        ("PGGSSENCMODE", "gssencmode"), ("PGKRBSRVNAME", "krbsrvname"), ("PGTARGETSESSIONATTRS", "target_session_attrs"),
    ];

    public static bool NamesDatabase(IDictionary environment) =>
        ((string[])["PGHOST", "PGHOSTADDR", "PGDATABASE", "PGSERVICE"]).Any(variable => Get(environment, variable) is not null);

    /// <exception cref="FormatException">The service that is named cannot be read.</exception>
    public static Dictionary<string, string> Complete(Dictionary<string, string> settings, IDictionary environment)
    {
        var all = new Dictionary<string, string>(settings);
        if ((all.GetValueOrDefault("service") ?? Get(environment, "PGSERVICE")) is { Length: > 0 } service)
        {
            foreach (var (keyword, value) in ReadService(service, environment))
            {
                all.TryAdd(keyword, value);
            }
        }

        foreach (var (variable, keyword) in Variables)
        {
            if (Get(environment, variable) is { } value)
            {
                all.TryAdd(keyword, value);
            }
        }

        return all;
    }

    private static List<(string Keyword, string Value)> ReadService(string service, IDictionary environment)
    {
        string[] files =
        [
            Get(environment, "PGSERVICEFILE") ?? Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".pg_service.conf"),
            Path.Combine(Get(environment, "PGSYSCONFDIR") ?? "/etc/postgresql-common", "pg_service.conf"),
        ];
        foreach (var file in files.Where(File.Exists))
        {
            var section = ReadLines(file).Index().SkipWhile(line => line.Item != $"[{service}]").ToList();
            if (section.Count > 0)
            {
                return
                [
                    .. section.Skip(1).TakeWhile(static line => !line.Item.StartsWith('[')).Where(static line => line.Item is not ("" or ['#', ..])).Select(line =>
                        line.Item.Split('=', 2, StringSplitOptions.TrimEntries) is [var keyword, var value] && LibpqSettings.IsKeyword(keyword)
                            ? (keyword, value)
                            : throw new FormatException($"{file}, line {line.Index + 1} is not a libpq setting of the form KEYWORD=VALUE")),
                ];
            }
        }

        throw new FormatException($"the service is defined in neither {files[0]} nor {files[1]}");
    }

    private static IEnumerable<string> ReadLines(string file)
    {
        try
        {
            return File.ReadAllLines(file).Select(static line => line.Trim());
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new FormatException($"the service file {file} cannot be read: check its permissions");
        }
    }

    private static string? Get(IDictionary environment, string variable) => environment[variable] as string is { Length: > 0 } value ? value : null;
}
