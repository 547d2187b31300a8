using System.Collections;
using System.Data.Common;
using System.Net;
using System.Text.RegularExpressions;
using Granary.Settings;
using Npgsql;

namespace Granary.Replication.Postgres.ConnectionStrings;

/// <summary>Converts a PostgreSQL URI, a libpq keyword string or an Npgsql string to the Npgsql string that <see cref="PostgresDatabase"/> uses.</summary>
/// <remarks>
/// Invariant: no message contains text of the input. In a malformed string any part may belong to a password, including what looks like a keyword,
/// so errors name a setting by its position or by a keyword of a fixed list. Host, database and user do appear in later messages, ours and the
/// server's, so a value that has absorbed a password is refused here.
/// </remarks>
public static partial class PostgresConnectionString
{
    private const string Examples = "write postgresql://USER:PASSWORD@HOST/DATABASE, \"host=… dbname=… user=…\" or \"Host=…;Database=…;Username=…\"";

    /// <summary>Whether the environment alone names a database.</summary>
    public static bool IsIn(IDictionary environment) => LibpqDefaults.NamesDatabase(environment);

    /// <param name="text">The connection string in any of the three forms, or empty.</param>
    /// <param name="environment">The source of the PG* variables.</param>
    /// <exception cref="FormatException">The string or a variable is invalid.</exception>
    public static string Normalize(string text, IDictionary environment)
    {
        text = text.Trim();
        if (LibpqSyntax.IsUri(text))
        {
            return FromLibpq(LibpqSyntax.ParseUri(text), environment).ConnectionString;
        }

        // The two keyword forms overlap, and a libpq password may contain a semicolon, so the less likely form gets a second try.
        var isNpgsqlLikely = text.Contains(';', StringComparison.Ordinal) || text is [>= 'A' and <= 'Z', ..];
        try
        {
            return Parse(isNpgsqlLikely);
        }
        catch (FormatException likely)
        {
            try
            {
                return Parse(!isNpgsqlLikely);
            }
            catch (FormatException)
            {
                throw new FormatException($"{likely.Message}; {Examples}");
            }
        }

        string Parse(bool isNpgsql) => (isNpgsql ? FromNpgsql(text, environment) : FromLibpq(LibpqSyntax.ParseKeywords(text), environment)).ConnectionString;
    }

    private static NpgsqlConnectionStringBuilder FromLibpq(Dictionary<string, string> settings, IDictionary environment) =>
        settings.Any(static setting => setting.Key is not ("password" or "sslpassword") && NextSetting().IsMatch(setting.Value))
            ? throw new FormatException("libpq's keywords are separated by spaces, not by semicolons or commas")
            : settings.Values.Any(static value => value.Contains('\0', StringComparison.Ordinal)) ? throw new FormatException("a value contains a NUL character")
            : Validated(LibpqSettings.ToNpgsql(LibpqDefaults.Complete(settings, environment)));

    private static NpgsqlConnectionStringBuilder FromNpgsql(string text, IDictionary environment)
    {
        var given = new DbConnectionStringBuilder();
        try
        {
            given.ConnectionString = text;
        }
        catch (ArgumentException)
        {
            throw new FormatException("it is not a list of KEYWORD=VALUE; a value that contains a semicolon or a quote must be quoted");
        }

        // An Npgsql string with a host ignores PGPORT and PGDATABASE, as Npgsql does: they would redirect an existing deployment to another database.
        var hasHost = given.ContainsKey("Host") || given.ContainsKey("Server");
        if (!hasHost && !IsIn(environment))
        {
            throw new FormatException("it names no host");
        }

        var settings = hasHost ? new NpgsqlConnectionStringBuilder() : FromLibpq([], environment);
        foreach (var (index, keyword) in given.Keys.Cast<string>().Index())
        {
            try
            {
                settings[keyword] = given[keyword];
            }
            catch (ArgumentException)
            {
                var problem = settings.ContainsKey(keyword) ? "has an invalid value" : "has an unknown keyword";
                throw new FormatException($"setting number {index + 1} {problem}");
            }
        }

        return Validated(settings);
    }

    private static NpgsqlConnectionStringBuilder Validated(NpgsqlConnectionStringBuilder settings)
    {
        foreach (var keyword in settings.Keys.Where(static keyword => keyword is not ("Password" or "SSL Password")))
        {
            if (settings[keyword] is string value && PasswordText.MayBeIn(value))
            {
                throw new FormatException($"the value of \"{keyword}\" seems to contain a password: a separator is missing");
            }
        }

        return settings.Host?.Split(',', StringSplitOptions.TrimEntries).All(IsHost) is true
            ? settings
            : throw new FormatException("the host is not a name, an IP address or the directory of a socket");
    }

    private static bool IsHost(string host) =>
        host.StartsWith('@') || Path.IsPathRooted(host) ? !host.Contains('=', StringComparison.Ordinal) : HostAndPort().IsMatch(host) || IPAddress.TryParse(host, out _);

    [GeneratedRegex(@"[;,]\s*\w+=")]
    private static partial Regex NextSetting();

    [GeneratedRegex(@"^([\w.-]+|\[[\w:.%]+\])(:[0-9]{1,5})?$")]
    private static partial Regex HostAndPort();
}
