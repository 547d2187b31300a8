using System.Runtime.InteropServices;
using System.Text.Json;

namespace Granary.Orleans.Corrections;

/// <summary>Lists all values of a JSON text with their places.</summary>
internal static class JsonValues
{
    private static readonly JsonDocumentOptions Options =
        new() { MaxDepth = int.MaxValue, AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip };

    /// <summary>Returns the values in the order of the text.</summary>
    public static List<Value> Of(ReadOnlyMemory<byte> text)
    {
        var root = JsonElement.Parse(text.Span, Options);
        var start = text.Span.IndexOfAnyExcept(" \t\r\n"u8);
        return [.. Walk(new Value(root, parent: null, name: null, index: 0) { Offset = start })];
    }

    private static IEnumerable<Value> Walk(Value root)
    {
        Stack<Value> waiting = new([root]);
        while (waiting.TryPop(out var value))
        {
            yield return value;
            var children = value.Element.ValueKind switch
            {
                JsonValueKind.Object => value.Element.EnumerateObject().Select(one => new Value(one.Value, value, one.Name, index: 0)),
                JsonValueKind.Array => value.Element.EnumerateArray().Select((one, index) => new Value(one, value, name: null, index)),
                _ => [],
            };
            foreach (var child in children.Reverse())
            {
                JsonMarshal.GetRawUtf8Value(root.Element).Overlaps(JsonMarshal.GetRawUtf8Value(child.Element), out var offset);
                child.Offset = root.Offset + offset;
                waiting.Push(child);
            }
        }
    }

    /// <summary>A member, which has a name, or an item.</summary>
    internal sealed class Value(JsonElement element, Value? parent, string? name, int index)
    {
        public JsonElement Element => element;

        public Value? Parent => parent;

        public string? Name => name;

        public int Index => index;

        public int Offset { get; set; }

        /// <summary>It is the same for a collection with and without a type name.</summary>
        public string Path => field ??= string.Concat(Steps().Reverse()).TrimStart('.');

        /// <summary>Whether two values are equal but for their markers. A reference may stand for anything.</summary>
        public bool HasSameData(Value other)
        {
            var (mine, others) = (Walk(this).ToList(), Walk(other).ToList());
            if (mine.Concat(others).Any(static one => one.Name == "$ref"))
            {
                return mine.Count(IsItem) == others.Count(IsItem);
            }

            var (scalars, otherScalars) = (mine.FindAll(IsData), others.FindAll(IsData));
            return scalars.Count == otherScalars.Count
                && scalars.Zip(otherScalars).All(static pair => JsonElement.DeepEquals(pair.First.Element, pair.Second.Element));

            bool IsItem(Value one) => one.Name is null && one.Parent is { } list && list.Path == Path;

            static bool IsData(Value one) =>
                one.Name is not ("$id" or "$type") && one.Element.ValueKind is not (JsonValueKind.Object or JsonValueKind.Array);
        }

        private IEnumerable<string> Steps()
        {
            for (var value = this; value.Parent is not null; value = value.Parent)
            {
                yield return value.Name switch { null => $"[{value.Index}]", "$values" => "", _ => $".{value.Name}" };
            }
        }
    }
}
