using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Granary.Settings;

/// <summary>Reads YAML as texts, lists and dictionaries. The library's deserializer does that by reflection, which the native compiler cannot follow.</summary>
internal sealed class YamlFile
{
    // No setting is deeper than two. A file must not exhaust the stack.
    private const int Deepest = 32;

    // Nested aliases multiply, so a small file could otherwise describe billions of values.
    private const int MaxNodes = 10_000;

    // YAML's own, such as !!str.
    private const string OwnTags = "tag:yaml.org,2002:";

    // Bounds the search for the line of a syntax error.
    private const int MaxReparsedCharacters = 16 << 20;

    private readonly Parser _parser;
    private readonly Dictionary<AnchorName, (object? Value, int Nodes)> _anchors = [];
    private int _nodes;

    private YamlFile(string text) => _parser = new Parser(new StringReader(text));

    /// <summary>The entries at the top. A value is null, a string, a list of values, or entries again. The last of several entries with one name holds.</summary>
    /// <exception cref="FormatException">The text is not one YAML document of names with values. The message starts with the line.</exception>
    public static Dictionary<string, object?> Entries(string text)
    {
        try
        {
            return new YamlFile(text).Document();
        }
        catch (Exception exception) when (IsSyntaxError(exception))
        {
            var (number, line) = FindSyntaxError(text) ?? ((exception as YamlException)?.End.Line ?? 1, "");
            var isTabbed = line[..^line.TrimStart().Length].Contains('\t', StringComparison.Ordinal);
            throw new FormatException($"line {number}: {(isTabbed ? "a tab cannot indent YAML: use spaces" : "this is not valid YAML: check its indentation, quotes, brackets and colons")}");
        }
    }

    // The library's scanner reports some errors with the last three types.
    private static bool IsSyntaxError(Exception exception) => exception is YamlException or InvalidOperationException or ArgumentException or OverflowException;

    /// <summary>Returns the line after the longest valid prefix. The library's own position may be the start of an enclosing node, or missing.</summary>
    private static (long Number, string Line)? FindSyntaxError(string text)
    {
        var lines = text.ReplaceLineEndings("\n").Split('\n');
        for (var (count, reparsed) = (lines.Length - 1, 0); count >= 0 && reparsed < MaxReparsedCharacters; count--)
        {
            var prefix = string.Join('\n', lines[..count]);
            reparsed += prefix.Length;
            try
            {
                for (var parser = new Parser(new StringReader(prefix)); parser.MoveNext();)
                {
                }

                return (count + 1, lines[count]);
            }
            catch (Exception exception) when (IsSyntaxError(exception))
            {
                // The error is in this prefix.
            }
        }

        return null;
    }

    private Dictionary<string, object?> Document()
    {
        _parser.Consume<StreamStart>();
        Dictionary<string, object?>? entries = null;

        // Templates leave empty documents around the one with the settings.
        while (_parser.TryConsume<DocumentStart>(out var start))
        {
            if (Value(0) is { } top)
            {
                entries = entries is not null ? throw Refusal(start, "a second document starts here: merge the two")
                    : top as Dictionary<string, object?> ?? throw Refusal(start, "settings are written as name: value");
            }

            _parser.Consume<DocumentEnd>();
        }

        return entries ?? [];
    }

    private object? Value(int depth)
    {
        if (_parser.TryConsume<AnchorAlias>(out var alias))
        {
            var known = _anchors.TryGetValue(alias.Value, out var found) ? found : throw Refusal(alias, $"there is no anchor &{alias.Value} before this");
            return (_nodes += known.Nodes) <= MaxNodes ? known.Value : throw Refusal(alias, "the aliases expand to too many values");
        }

        var nodesBefore = _nodes++;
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
            _anchors[node.Anchor] = (value, _nodes - nodesBefore);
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
            var name = Value(depth) as string ?? throw Refusal(start, "a setting's name must be a string");
            var value = Value(depth);
            if (name != "<<")
            {
                entries[name] = value;
                continue;
            }

            foreach (var (key, merged) in (value as List<object?> ?? [value]).SelectMany(one => one as Dictionary<string, object?> ?? throw Refusal(start, "<< needs a section")))
            {
                entries.TryAdd(key, merged);
            }
        }

        return entries;
    }

    private static FormatException Refusal(ParsingEvent at, string reason) => new($"line {at.Start.Line}: {reason}");
}
