using System.Text;
using Newtonsoft.Json;

namespace Granary.Orleans.Serialization.JsonNet;

/// <summary>Rewrites a text that only Json.NET accepts, such as one with comments.</summary>
internal static class LenientJson
{
    /// <summary>Returns null if Json.NET does not accept it either.</summary>
    public static byte[]? ToStrict(ReadOnlySpan<byte> text)
    {
        var lenient = Encoding.UTF8.GetString(text).TrimStart('\uFEFF');
        using var reader = new JsonTextReader(new StringReader(lenient));
        using var strict = new StringWriter();
        using var writer = new JsonTextWriter(strict) { AutoCompleteOnClose = false };
        reader.DateParseHandling = DateParseHandling.None;
        reader.FloatParseHandling = FloatParseHandling.Decimal;
        try
        {
            while (reader.Read())
            {
                if (reader.TokenType != JsonToken.Comment)
                {
                    writer.WriteToken(reader.TokenType, reader.Value);
                }
            }
        }
        catch (JsonException)
        {
            return null;
        }

        return writer.WriteState == WriteState.Start ? Encoding.UTF8.GetBytes(strict.ToString()) : null;
    }
}
