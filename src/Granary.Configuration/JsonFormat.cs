using System.Text.Json;
using Granary.Client;
using Microsoft.Extensions.Configuration.Json;

namespace Granary.Configuration;

/// <summary>All settings in one JSON document, which .NET's own provider parses.</summary>
internal sealed class JsonFormat(string key, bool isOptional) : ISettingsFormat
{
    public KeyRange Keys => key;

    public IDictionary<string, string?> Parse(RangeState state)
    {
        if (!state.Pairs.TryGetValue(key, out var document))
        {
            return isOptional ? new Parser().Settings : throw new FormatException($"The key '{key}' does not exist.");
        }

        var invalid = $"The document '{key}' of revision {document.ModRevision} is invalid";
        try
        {
            using var text = new MemoryStream(StoredText.AsUtf8(document.Value).ToArray());
            var parser = new Parser();
            parser.Load(text);
            return parser.Settings;
        }
        catch (JsonException exception)
        {
            // The exception's own position counts from zero, unlike an editor.
            var reason = exception.Message.Split(" LineNumber:")[0];
            var position = $"line {exception.LineNumber + 1}, position {exception.BytePositionInLine + 1}";
            throw new FormatException($"{invalid} at {position}: {reason}", exception);
        }
        catch (Exception exception) when (exception is FormatException or InvalidOperationException)
        {
            throw new FormatException($"{invalid}: {exception.Message}", exception);
        }
    }

    private sealed class Parser() : JsonStreamConfigurationProvider(new JsonStreamConfigurationSource())
    {
        public IDictionary<string, string?> Settings => Data;
    }
}
