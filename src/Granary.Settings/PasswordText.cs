using System.Text.RegularExpressions;

namespace Granary.Settings;

/// <summary>Keeps the passwords of connection strings and URLs out of messages.</summary>
internal static partial class PasswordText
{
    /// <summary>Whether a text looks as if it contained a password, and must therefore not be quoted.</summary>
    public static bool MayBeIn(string text) => Marker().IsMatch(text);

    [GeneratedRegex(@"(?is)(password|passwd|pwd|psw)\s*[=:]|://.*@|^[^/\s]*:.*@", RegexOptions.NonBacktracking)]
    private static partial Regex Marker();
}
