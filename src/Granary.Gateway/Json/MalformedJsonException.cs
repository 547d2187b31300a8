using System.Text;

namespace Granary.Gateway.Json;

/// <summary>The body is not a valid request. The message is returned to the client.</summary>
internal sealed class MalformedJsonException(string message) : Exception(message)
{
    /// <summary>Creates the exception with the position of the error, as a line and a column counted from 1.</summary>
    public static MalformedJsonException At(ReadOnlySpan<byte> json, long offset, string what, string kind = "")
    {
        var before = json[..(int)Math.Min(offset, json.Length)];
        var line = before.Count((byte)'\n') + 1;
        var column = Encoding.UTF8.GetString(before[(before.LastIndexOf((byte)'\n') + 1)..]).EnumerateRunes().Count() + 1;
        return new MalformedJsonException($"proto: {kind}(line {line}:{column}): {what}");
    }
}
