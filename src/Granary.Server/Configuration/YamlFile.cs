using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Granary.Server.Configuration;

/// <summary>Reads YAML as texts, lists and dictionaries. The library's deserializer does that by reflection, which the native compiler cannot follow.</summary>
internal sealed class YamlFile
{
    // No setting is deeper than two. A file must not exhaust the stack.
    private const int Deepest = 32;

    // YAML's own, such as !!str.
    private const string OwnTags = "tag:yaml.org,2002:";

    private readonly Parser _parser;
    private readonly Dictionary<AnchorName, object?> _anchors = [];

    private YamlFile(string text) => _parser = new Parser(new StringReader(text));

    /// <summary>The entries at the top. A value is null, a string, a list of values, or entries again. The last of several entries with one name holds.</summary>
    /// <exception cref="YamlException">The text is no YAML, or is not one document of names with values.</exception>
    public static Dictionary<string, object?> Entries(string text)
    {
        var file = new YamlFile(text);
        try
        {
            return file.Document();
        }
        catch (Exception exception) when (exception is InvalidOperationException or ArgumentException or OverflowException)
        {
            // The library's scanner tells of some faults in these ways.
            throw Refusal(file._parser.Current ?? new StreamStart(), "what follows is no YAML");
        }
    }

    private Dictionary<string, object?> Document()
    {
        _parser.Consume<StreamStart>();
        if (!_parser.TryConsume<DocumentStart>(out var start))
        {
            return [];
        }

        var top = Value(0);
        _parser.Consume<DocumentEnd>();
        _parser.Consume<StreamEnd>();
        return top is null ? [] : top as Dictionary<string, object?> ?? throw Refusal(start, "settings are written as name: value");
    }

    private object? Value(int depth)
    {
        if (_parser.TryConsume<AnchorAlias>(out var alias))
        {
            return _anchors.TryGetValue(alias.Value, out var known) ? known : throw Refusal(alias, $"there is no anchor &{alias.Value} before this");
        }

        var node = _parser.Consume<NodeEvent>();
        object? value = node switch
        {
            { Tag.IsEmpty: false } when !node.Tag.Value.StartsWith(OwnTags, StringComparison.Ordinal) => throw Refusal(node, $"the tag {node.Tag} has no meaning here"),
            Scalar { Style: ScalarStyle.Plain, Value: "" or "~" or "null" or "Null" or "NULL" } => null,
            Scalar scalar => scalar.Value,
            _ when depth == Deepest => throw Refusal(node, "this is nested too deeply"),
            SequenceStart => Sequence(depth + 1),
            _ => Mapping(node, depth + 1),
        };
        if (!node.Anchor.IsEmpty)
        {
            _anchors[node.Anchor] = value;
        }

        return value;
    }

    private List<object?> Sequence(int depth)
    {
        var values = new List<object?>();
        while (!_parser.TryConsume<SequenceEnd>(out _))
        {
            values.Add(Value(depth));
        }

        return values;
    }

    private Dictionary<string, object?> Mapping(NodeEvent start, int depth)
    {
        var entries = new Dictionary<string, object?>();
        while (!_parser.TryConsume<MappingEnd>(out _))
        {
            var name = Value(depth) as string ?? throw Refusal(start, "a setting's name is a text");
            entries[name] = Value(depth);
        }

        return entries;
    }

    private static YamlException Refusal(ParsingEvent at, string reason) => new(at.Start, at.End, reason);
}
