using System.Text;
using System.Text.RegularExpressions;

namespace Granary.Replication.Postgres.ConnectionStrings;

/// <summary>Splits libpq's two forms of a connection string into keywords and values.</summary>
internal static partial class LibpqSyntax
{
    public static bool IsUri(string text) => Scheme().IsMatch(text);

    /// <summary>Parses <c>postgresql://USER:PASSWORD@HOST:PORT,HOST:PORT/DATABASE?KEYWORD=VALUE&amp;…</c>, in which every part is optional.</summary>
    /// <remarks>
    /// libpq ends the password at the first <c>@</c> or <c>/</c>, and takes the rest of an unescaped password for the host or the database, which are
    /// logged. Here the query starts at the first <c>?</c> that a known keyword follows, and the password ends at the last <c>@</c> before it.
    /// </remarks>
    /// <exception cref="FormatException">The URI is malformed.</exception>
    public static Dictionary<string, string> ParseUri(string text)
    {
        var rest = text[Scheme().Match(text).Length..];
        var query = QueryStart().Matches(rest).FirstOrDefault(static match => LibpqSettings.IsKeyword(match.Groups[1].Value))?.Index ?? rest.Length;
        var settings = new Dictionary<string, string>();
        var at = rest.AsSpan(0, query).LastIndexOf('@');
        if (at >= 0)
        {
            var credentials = rest[..at].Split(':', 2);
            if (Uri.UnescapeDataString(credentials[0]).Contains(':', StringComparison.Ordinal) || credentials[0].AsSpan().ContainsAny('/', '?') || Parameter().IsMatch(rest[..at]))
            {
                throw new FormatException("the user and password of the URI are ambiguous: percent-encode each of them separately, and any other @ as %40");
            }

            Set("user", credentials[0]);
            Set("password", credentials.ElementAtOrDefault(1));
        }

        var location = rest[(at + 1)..].Split('?', 2);
        var path = location[0].Split('/', 2);
        var hosts = path[0].Split(',').Select(SplitPort).ToList();
        Set("host", string.Join(',', hosts.Select(static host => host.Name)));
        Set("port", hosts.Exists(static host => host.Port.Length > 0) ? string.Join(',', hosts.Select(static host => host.Port)) : null);
        Set("dbname", path.ElementAtOrDefault(1));
        foreach (var (index, parameter) in (location.ElementAtOrDefault(1) ?? "").Split('&', StringSplitOptions.RemoveEmptyEntries).Index())
        {
            if (parameter.Split('=', 2) is not [var keyword, var value] || !LibpqSettings.IsKeyword(keyword))
            {
                throw new FormatException($"query parameter number {index + 1} of the URI is not a libpq setting of the form KEYWORD=VALUE");
            }

            Set(keyword, value);
        }

        return settings;

        void Set(string keyword, string? value)
        {
            if (value is { Length: > 0 })
            {
                settings[keyword] = Uri.UnescapeDataString(value);
            }
        }
    }

    /// <summary>Parses <c>KEYWORD=VALUE KEYWORD='A VALUE'</c>, in which a backslash escapes the next character.</summary>
    /// <exception cref="FormatException">The string is malformed.</exception>
    public static Dictionary<string, string> ParseKeywords(string text)
    {
        var settings = new Dictionary<string, string>();
        var rest = text.AsSpan().TrimStart();
        for (var number = 1; !rest.IsEmpty; number++)
        {
            var equals = rest.IndexOf('=');
            var keyword = equals < 0 ? "" : rest[..equals].TrimEnd().ToString();
            if (!LibpqSettings.IsKeyword(keyword))
            {
                throw new FormatException($"setting number {number} is not a libpq setting of the form KEYWORD=VALUE (a value with spaces needs single quotes)");
            }

            rest = rest[(equals + 1)..].TrimStart();
            settings[keyword] = ReadValue(ref rest) ?? throw new FormatException($"setting number {number} has no closing quote");
            rest = rest.TrimStart();
        }

        return settings;
    }

    private static string? ReadValue(ref ReadOnlySpan<char> rest)
    {
        var isQuoted = rest.StartsWith('\'');
        var value = new StringBuilder();
        for (var i = isQuoted ? 1 : 0; i < rest.Length; i++)
        {
            if (isQuoted ? rest[i] == '\'' : char.IsWhiteSpace(rest[i]))
            {
                rest = rest[(i + 1)..];
                return value.ToString();
            }

            value.Append(rest[i] == '\\' && i + 1 < rest.Length ? rest[++i] : rest[i]);
        }

        rest = [];
        return isQuoted ? null : value.ToString();
    }

    private static (string Name, string Port) SplitPort(string host)
    {
        var colon = host.IndexOf(':', host.IndexOf(']', StringComparison.Ordinal) + 1);
        return colon < 0 ? (host.Trim('[', ']'), "") : (host[..colon].Trim('[', ']'), host[(colon + 1)..]);
    }

    [GeneratedRegex("^(jdbc:)?postgres(ql)?://", RegexOptions.IgnoreCase)]
    private static partial Regex Scheme();

    [GeneratedRegex(@"[?&]\w+=")]
    private static partial Regex Parameter();

    [GeneratedRegex(@"\?([a-z_]+)=")]
    private static partial Regex QueryStart();
}
