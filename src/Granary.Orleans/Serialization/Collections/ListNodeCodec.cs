using System.Text.Json;

namespace Granary.Orleans.Serialization.Collections;

/// <summary>A node of a <see cref="LinkedList{T}"/>, as its list and its index. A cache keeps such nodes in a dictionary.</summary>
internal sealed class ListNodeCodec<T>(TypeCodecs codecs) : TypeCodec(typeof(LinkedListNode<T>))
{
    public override IEnumerable<TypePart> Parts => [new TypePart(List)];

    private TypeCodec List => codecs.Of(typeof(LinkedList<T>));

    public override void Write(StateWriter writer, object value, in Slot slot)
    {
        if (writer.TryWriteReference(value, this, slot))
        {
            return;
        }

        // The list may still be incomplete when its node is read.
        writer.IsCertain = false;
        var node = (LinkedListNode<T>)value;
        var written = writer.Begin(value, Type, slot, isArray: false);
        if (node.List is { } list)
        {
            var indexes = writer.Memos.Of(list, static list => NodesOf(list).Index().ToDictionary(one => one.Item, one => one.Index));
            writer.Json.WritePropertyName("List"u8);
            writer.Write(list, List);
            writer.Json.WriteNumber("Index"u8, indexes[node]);
        }
        else
        {
            writer.Json.WritePropertyName("Value"u8);
            writer.Write(node.Value, codecs.Of(typeof(T)));
        }

        writer.End(written);
    }

    public override object? Read(ref Utf8JsonReader json, StateReader reader, in Header header, object? initial)
    {
        LinkedListNode<T>? node = null;
        if (reader.TryEnter(ref json, "\"Value\""u8))
        {
            node = new LinkedListNode<T>(default!);
            reader.Register(header.Id, node, header.Start);
            node.Value = (T)reader.Read(ref json, codecs.Of(typeof(T)))!;
        }
        else if (reader.TryEnter(ref json, "\"List\""u8) && reader.Read(ref json, List) is LinkedList<T> list
            && reader.TryEnter(ref json, "\"Index\""u8))
        {
            node = reader.Memos.Of(list, static list => NodesOf(list).ToList()).ElementAtOrDefault(json.GetInt32());
            reader.Register(header.Id, node, header.Start);
        }

        StateReader.SkipMembers(ref json);
        return node ?? throw new FormatException("Its list lacks the node, or one of the list's items contains it.");
    }

    private static IEnumerable<LinkedListNode<T>> NodesOf(LinkedList<T> list)
    {
        for (var node = list.First; node is not null; node = node.Next)
        {
            yield return node;
        }
    }
}
