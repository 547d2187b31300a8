using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Granary.Orleans.Serialization;

/// <summary>The application's function from the JSON of a state's previous version to that of this one.</summary>
internal sealed record StateUpgrade(Type Type, int Version, Action<JsonObject> Apply)
{
    private const string TypeMarker = "$type";
    private const string ValueMarker = "$value";

    private static readonly JsonSerializerOptions Deep = new() { MaxDepth = StateWriter.MaxDepth };

    // Orleans' classes around a transactional or event-sourced state, and the paths to the application's part. A star is each item.
    private static readonly Dictionary<string, string[][]> Wrappers = new()
    {
        ["Orleans.Transactions.TransactionalStateRecord`1"] = [["CommittedState"], ["PendingStates", "*", "State"]],
        ["Orleans.EventSourcing.StateStorage.GrainStateWithMetaData`1"] = [["State"]],
        ["Orleans.EventSourcing.LogStorage.LogStateWithMetaData`1"] = [["Log", "*"]],
    };

    /// <summary>Returns the type for which the application declares the upgrades of what is stored with a type.</summary>
    public static Type SubjectOf(Type stored) => PathsIn(stored) is null ? stored : stored.GenericTypeArguments[0];

    /// <summary>Returns the text of a state in the version of this release.</summary>
    /// <exception cref="InvalidOperationException">A function has failed.</exception>
    public static ReadOnlyMemory<byte> ApplyAll(StateType state, ReadOnlyMemory<byte> text)
    {
        var version = 0;
        try
        {
            version = state.Version == 0 ? 0 : VersionOf(HeaderOf(text.Span));
            var options = new JsonDocumentOptions { MaxDepth = StateWriter.MaxDepth, AllowTrailingCommas = true };
            if (version >= state.Version || JsonNode.Parse(text.Span, nodeOptions: null, options) is not { } stored)
            {
                return text;
            }

            var json = stored as JsonObject ?? new JsonObject { [stored is JsonArray ? "$values" : ValueMarker] = stored };
            for (; version < state.Version; version++)
            {
                state.Upgrades[version].Apply(json);
            }

            // The line break tells the text of earlier releases from that of Orleans.
            var written = Finish(state, json).ToJsonString(Deep);
            return Encoding.UTF8.GetBytes(text.Span[^1] == '\n' ? written + '\n' : written);
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure))
        {
            throw new InvalidOperationException(
                $"The upgrade of {TypeOrigin.ShortName(state.Type)} to version {version + 1} has failed: {failure.Message}", failure);
        }
    }

    public static int VersionOf(in Header header) => int.Parse(header.Find(Header.Upgrades) ?? "0", CultureInfo.InvariantCulture);

    /// <summary>Returns the function for the whole text of what is stored with a type.</summary>
    public StateUpgrade Within(Type stored) => PathsIn(stored) is not { } paths ? this : this with
    {
        Apply = json => paths.SelectMany(path => Follow(json, path)).Distinct().ToList().ForEach(Apply),
    };

    private static string[][]? PathsIn(Type stored) =>
        stored.IsConstructedGenericType ? Wrappers.GetValueOrDefault(stored.GetGenericTypeDefinition().FullName!) : null;

    private static IEnumerable<JsonObject> Follow(JsonNode? node, string[] path) => (node, path) switch
    {
        (null, _) => [],
        (_, []) => node.AsObject().ContainsKey("$ref") ? [] : [node.AsObject()],
        (_, ["*", .. var rest]) => (node as JsonArray ?? node["$values"]!.AsArray()).SelectMany(item => Follow(item, rest)),
        (_, [var name, .. var rest]) => Follow(node[name], rest),
    };

    private static Header HeaderOf(ReadOnlySpan<byte> text)
    {
        var json = new Utf8JsonReader(text);
        json.Read();
        while (json.Read() && json.TokenType == JsonTokenType.PropertyName)
        {
            if (json.ValueTextEquals(TypeMarker) && json.Read())
            {
                return Header.Of(json.GetString());
            }

            if (!json.ValueTextEquals("$id"u8) || !json.Read())
            {
                break;
            }
        }

        return default;
    }

    // A state that was a collection or a single value may have become a class.
    private static JsonNode Finish(StateType state, JsonObject json)
    {
        if (json[TypeMarker] is not { } name)
        {
            return json.Count == 1 && json[ValueMarker] is { } value ? value : json;
        }

        var header = Header.Of((string?)name);
        var stored = state.Names.Find(header.TypeName!, state.Type);
        if (stored is not null && !stored.IsAssignableTo(state.Type) && TypeOrigin.IsFramework(stored.GetElementType() ?? stored))
        {
            json[TypeMarker] = state.Names.Of(state.Root.DefaultType) + header.Annotations;
        }

        return json;
    }
}
