using System.Buffers.Text;
using System.Globalization;
using System.Text;
using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Mvcc.Errors;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;

namespace Granary.Gateway.PlainKeys;

/// <summary>The key and the query parameters of a request under /kv/. Every method throws an <see cref="EtcdException"/> for input that it cannot use.</summary>
internal sealed class KeyRequest
{
    public const string PathPrefix = "/kv/";

    private readonly IQueryCollection _query;

    public KeyRequest(HttpContext http)
    {
        // Request.Path is normalized and partly decoded, so it cannot represent every key. A proxy may send the target as a full URL.
        var target = http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget.Split('?', 2)[0];
        var path = target.StartsWith('/') ? target : '/' + target.Split('/', 4)[^1];
        Key = path.StartsWith(PathPrefix, StringComparison.Ordinal) ? Decode(path[PathPrefix.Length..]) : throw Invalid($"the path must start with {PathPrefix} as it is sent");
        _query = http.Request.Query;
    }

    public ByteString Key { get; }

    public static EtcdException Invalid(string text) => CallErrors.Of(StatusCode.InvalidArgument, $"granary: {text}");

    /// <summary>The path of a key.</summary>
    public static string PathOf(ByteString key) =>
        PathPrefix + string.Concat(key.Select(static unit => char.IsAsciiLetterOrDigit((char)unit) || unit is (byte)'-' or (byte)'_' ? $"{(char)unit}" : $"%{unit:X2}"));

    /// <summary>Rejects other parameters, because ignoring one such as <c>ttl</c> or <c>prefix</c> would silently do something else.</summary>
    public void Allow(params string[] names)
    {
        if (_query.Keys.FirstOrDefault(name => !names.Contains(name) || _query[name].Count > 1) is { } other)
        {
            throw Invalid($"the parameter \"{other}\" is unknown or repeated; this request takes {(names.Length == 0 ? "none" : string.Join(", ", names))}");
        }
    }

    public bool Flag(string name) => _query.TryGetValue(name, out var value)
        && value.ToString().ToLowerInvariant() switch
        {
            "" or "true" or "1" => true,
            "false" or "0" => false,
            _ => throw Invalid($"?{name} takes no value: the key belongs in the path, as in /kv/app/?{name}"),
        };

    /// <summary>Returns null if the parameter is absent.</summary>
    public long? Number(string name, long max = long.MaxValue) => !_query.TryGetValue(name, out var value) ? null
        : long.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number >= 1 && number <= max ? number
        : throw Invalid($"{name} must be a whole number {(max == long.MaxValue ? "of at least 1" : $"from 1 to {max}")}");

    /// <summary>The key at which a page starts; null for the first page.</summary>
    public ByteString? Cursor() => !_query.TryGetValue("cursor", out var value) ? null
        : Base64Url.IsValid(value.ToString()) && ByteString.CopyFrom(Base64Url.DecodeFromChars(value.ToString())) is var key && key.Span.StartsWith(Key.Span) ? key
        : throw Invalid("the cursor does not belong to this prefix: request the \"next\" URL of the previous page");

    private static ByteString Decode(string text)
    {
        var key = new List<byte>();
        for (ReadOnlySpan<byte> rest = Encoding.UTF8.GetBytes(text); !rest.IsEmpty; rest = rest[(rest[0] == '%' ? 3 : 1)..])
        {
            key.Add(rest[0] != '%' ? rest[0]
                : rest.Length >= 3 && byte.TryParse(rest[1..3], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var escaped) ? escaped
                : throw Invalid("a % in the key must be written as %25"));
        }

        return ByteString.CopyFrom([.. key]);
    }
}
