using Granary.Platform;

namespace Granary.Backup.Targets;

/// <summary>
/// The location of a backup: a directory, <c>file:///DIR</c> or <c>s3://BUCKET/PREFIX</c>. It never holds credentials, so it may be logged.
/// </summary>
public sealed record BackupUrl
{
    private const string FileScheme = "file://";
    private const string S3Scheme = "s3://";
    private const string NoCredentials = "credentials do not belong in the URL: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use an AWS profile or role";

    private readonly string _text;

    private BackupUrl(string text) => _text = text;

    /// <summary>The full path of a <c>file</c> URL; null for S3.</summary>
    public string? Directory { get; private init; }

    /// <summary>Whether the directory was given relative to the working directory.</summary>
    public bool IsRelative { get; private init; }

    internal string Bucket { get; private init; } = "";

    /// <summary>The prefix of all object keys: empty, or ending with a slash.</summary>
    internal string Prefix { get; private init; } = "";

    internal string? Endpoint { get; private init; }

    internal string? Region { get; private init; }

    internal bool? UsesPathStyle { get; private init; }

    private MountCheck Mount { get; init; } = new();

    /// <exception cref="FormatException">The text is not such a URL. The message does not repeat it, because it may contain a secret.</exception>
    public static BackupUrl Parse(string text)
    {
        if (text.StartsWith(S3Scheme, StringComparison.OrdinalIgnoreCase))
        {
            return ParseS3(text);
        }

        if (text.StartsWith('~'))
        {
            throw new FormatException("~ is not expanded in a backup location: write the full path");
        }

        // A colon before the first slash is a mistyped URL or another tool's remote location, which must not become a local directory.
        var first = text.Split('/', Path.DirectorySeparatorChar)[0];
        var isRelative = !string.IsNullOrWhiteSpace(first) && !first.Contains(':');
        var path = text.StartsWith(FileScheme, StringComparison.OrdinalIgnoreCase)
            ? SystemPaths.FromUrlPath(Uri.UnescapeDataString(text[FileScheme.Length..]))
            : text;
        if (!(isRelative || path.StartsWith('/') || Path.IsPathFullyQualified(path)) || path.Contains('\0', StringComparison.Ordinal))
        {
            throw new FormatException(
                "a backup location is a directory, file:///DIR with an absolute path after the two slashes, or s3://BUCKET/PREFIX");
        }

        var directory = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
        return new BackupUrl(isRelative ? directory : text) { Directory = directory, IsRelative = isRelative };
    }

    /// <summary>The location of a named store's backup. The name needs no escaping.</summary>
    public BackupUrl OfStore(string name)
    {
        var parts = Directory is null ? _text.Split('?', 2) : [Directory];
        parts[0] = $"{parts[0].TrimEnd('/')}/stores/{name}";
        return Parse(string.Join('?', parts)) with { Mount = new MountCheck(Mount) };
    }

    /// <summary>Creates the client, which connects on the first request.</summary>
    public IBackupTarget Open() => Directory is null ? new S3Target(this) : new DirectoryTarget(Directory, Mount);

    public override string ToString() => _text;

    private static BackupUrl ParseS3(string text)
    {
        var parts = text[S3Scheme.Length..].Split('?', 2);
        var location = parts[0].Split('/', 2);
        if (location[0].Length == 0 || !location[0].All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '.' or '_'))
        {
            throw new FormatException(text.Contains('@', StringComparison.Ordinal)
                ? NoCredentials
                : "an S3 URL starts with the name of the bucket. Another server than AWS is selected like this: s3://BUCKET/PREFIX?endpoint=https://HOST:PORT");
        }

        var segments = location is [_, var prefix] ? Uri.UnescapeDataString(prefix).Split('/', StringSplitOptions.RemoveEmptyEntries) : [];
        var url = new BackupUrl(text) { Bucket = location[0], Prefix = string.Concat(segments.Select(static segment => segment + '/')) };
        return (parts is [_, var query] ? query.Split('&', StringSplitOptions.RemoveEmptyEntries) : []).Aggregate(url, WithParameter);
    }

    private static BackupUrl WithParameter(BackupUrl url, string parameter) => Array.ConvertAll(parameter.Split('=', 2), Uri.UnescapeDataString) switch
    {
        ["endpoint", var endpoint] => url with { Endpoint = CheckEndpoint(endpoint) },
        ["region", { Length: > 0 } region] when region.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_') => url with { Region = region },
        ["path-style", var value] when bool.TryParse(value, out var isOn) => url with { UsesPathStyle = isOn },
        _ => throw new FormatException($"the parameters of an S3 URL are endpoint=URL, region=NAME and path-style=true|false; {NoCredentials}"),
    };

    private static string CheckEndpoint(string text) =>
        !Uri.TryCreate(text, UriKind.Absolute, out var uri) || uri.Scheme is not ("http" or "https") ? throw new FormatException("the endpoint must start with https:// or http://")
        : uri.UserInfo.Length > 0 || uri.Query.Length > 0 ? throw new FormatException(NoCredentials)
        : text;
}
