using System.Text.Json;

// Granary.Client compiles this file too, so that neither project depends on the other.
#if !GRANARY_CLIENT
namespace Granary.Security.Trust;
#else
namespace Granary.Client.Connections;
#endif

/// <summary>Reads and inspects bearer tokens. No error repeats one.</summary>
internal static class TokenText
{
    private const int MaxCharacters = 32 << 10;

    /// <summary>Reads a file with one token, in UTF-8 or with a byte order mark.</summary>
    /// <exception cref="IOException">The file cannot be read, or contains something else.</exception>
    public static string Read(string path)
    {
        using var file = Open(path);
        return Read(file);
    }

    /// <inheritdoc cref="Read(string)"/>
    public static string Read(Stream file)
    {
        using var reader = new StreamReader(file, leaveOpen: true);
        var text = new char[MaxCharacters + 1];
        var length = reader.ReadBlock(text);
        return length <= MaxCharacters ? Check(new string(text, 0, length)) : throw new IOException("it is too large for a token");
    }

    /// <summary>Opens a token file without blocking the process that replaces it.</summary>
    public static FileStream Open(string path) => new(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);

    /// <summary>Trims a token, and checks that it can be the value of a header.</summary>
    /// <exception cref="IOException">The text is not one token.</exception>
    public static string Check(string? text) => text?.Trim() switch
    {
        null or "" => throw new IOException("the token is empty"),
        var token when token.AsSpan().ContainsAnyExceptInRange('!', '~') || token[0] is '{' or '"' =>
            throw new IOException("expected only the token: one line without \"Bearer\", spaces, quotes or JSON"),
        var token => token,
    };

    /// <summary>The unverified expiry of a JSON web token; null for any other token.</summary>
    public static DateTimeOffset? ExpiryOf(string token)
    {
        if (token.Split('.') is not [_, var payload, _])
        {
            return null;
        }

        try
        {
            var base64 = payload.Replace('-', '+').Replace('_', '/').PadRight((payload.Length + 3) / 4 * 4, '=');
            using var claims = JsonDocument.Parse(Convert.FromBase64String(base64));
            return claims.RootElement.TryGetProperty("exp", out var exp) ? DateTimeOffset.UnixEpoch.AddSeconds(exp.GetDouble()) : null;
        }
        catch (Exception exception) when (exception is FormatException or JsonException or InvalidOperationException or ArgumentException)
        {
            return null;
        }
    }
}
