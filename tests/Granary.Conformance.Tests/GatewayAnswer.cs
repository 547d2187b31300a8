using System.Text.RegularExpressions;

namespace Granary.Conformance.Tests;

/// <summary>A server's response to one HTTP request: the status, the headers that clients use, and the exact body.</summary>
internal sealed partial record GatewayAnswer(int Status, string Headers, string Body)
{
    private static readonly string[] Watched =
    [
        "content-type", "grpc-metadata-content-type", "access-control-allow-origin", "access-control-allow-methods", "access-control-allow-headers",
        "allow", "x-content-type-options", "www-authenticate",
    ];

    public static async Task<GatewayAnswer> Of(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        var headers = response.Headers.Concat(response.Content.Headers)
            .Where(header => Watched.Contains(header.Key.ToLowerInvariant()))
            .OrderBy(header => header.Key, StringComparer.OrdinalIgnoreCase)
            .Select(header => $"{header.Key.ToLowerInvariant()}: {string.Join(',', header.Value)}");
        return new GatewayAnswer((int)response.StatusCode, string.Join('\n', headers), Lines(await response.Content.ReadAsStringAsync(cancellationToken)));
    }

    /// <summary>Normalizes a body by removing server-specific values, and the formatting that Go's library varies between builds.</summary>
    public static string Lines(string body)
    {
        body = Ids().Replace(body, "$1:\"ID\"");

        // To keep clients from relying on its format, that library randomly adds a space after commas, and uses one of two space characters
        // after its name.
        body = Texts().Replace(body, static match => match.Value == ", " ? "," : match.Value).Replace("proto:\u00a0", "proto: ", StringComparison.Ordinal);

        // A syntax error has etcd's status and code, but not Go's wording.
        body = SyntaxErrors().Replace(body, "\"invalid character\"");

        // Granary's errors have the field names of both gateway generations. Both sets must have the same values.
        body = BothErrors().Replace(body, "{$2:$1}");
        return BothStreamErrors().Replace(body, "{\"error\":{$1}}");
    }

    [GeneratedRegex(""" "invalid\ character\ (?:[^"\\]|\\.)*" """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex SyntaxErrors();

    // The cluster ID, member ID and term, which differ between servers.
    [GeneratedRegex("""("(?:cluster_id|member_id|raft_term)"):"\d+" """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex Ids();

    [GeneratedRegex(""" "(?:[^"\\]|\\.)*" | ,\ """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex Texts();

    [GeneratedRegex(""" \{"error":("(?:[^"\\]|\\.)*"),("code":\d+,"message"):\1\} """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex BothErrors();

    [GeneratedRegex(""" \{"error":\{"grpc_code":\d+,"http_code":\d+,("code":\d+,"message":"(?:[^"\\]|\\.)*"),"http_status":"[A-Za-z ]*"\}\} """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex BothStreamErrors();
}
