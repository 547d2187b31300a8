using System.Buffers;
using System.Collections;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Granary.Api.Services;
using Granary.Gateway.Json;
using Granary.Protos;

namespace Granary.Gateway;

/// <summary>Encodes one response of a stream, which is an object with the member <c>result</c>.</summary>
internal static class JsonResult
{
    /// <summary>Whether a message is small enough to be encoded as a whole.</summary>
    public static bool IsSmall(IMessage message) =>
        message is not StreamedWatchResponse && message.CalculateSize() <= PacedWriter.ChunkBytes;

    /// <summary>Encodes a response as a whole.</summary>
    public static byte[] Of(IMessage response) => [.. Start, .. JsonMessageWriter.Write(response, isInStream: true).Span, .. End];

    /// <summary>Encodes a response in chunks, to the same bytes as <see cref="Of"/>.</summary>
    public static async ValueTask Write(PacedWriter target, IMessage response)
    {
        target.Write(Start);
        using (var writer = JsonText.To(target))
        {
            await WriteMessage(writer, target, response);
        }

        target.Write(End);
    }

    private static ReadOnlySpan<byte> Start => "{\"result\":"u8;

    private static ReadOnlySpan<byte> End => "}"u8;

    private static async ValueTask WriteMessage(Utf8JsonWriter writer, PacedWriter target, IMessage message)
    {
        var streamed = message as StreamedWatchResponse;
        message = streamed?.Head ?? message;
        writer.WriteStartObject();
        foreach (var field in message.Descriptor.Fields.InDeclarationOrder())
        {
            var value = field.Accessor.GetValue(message);
            if (!JsonMessageWriter.IsSet(field, message, value))
            {
                continue;
            }

            writer.WritePropertyName(field.Name);
            if (!field.IsRepeated)
            {
                await WriteValue(writer, target, field, value);
                continue;
            }

            writer.WriteStartArray();
            foreach (var item in (IEnumerable)value)
            {
                await WriteValue(writer, target, field, item);
            }

            writer.WriteEndArray();
        }

        if (streamed is not null)
        {
            var events = message.Descriptor.FindFieldByNumber(WatchResponse.EventsFieldNumber);
            writer.WriteStartArray(events.Name);

            // The target may send between two events, so the writer must hold none of its memory then.
            writer.Flush();
            await foreach (var change in target.SendBeforeWaits(streamed.Events))
            {
                await WriteValue(writer, target, events, change);
                writer.Flush();
            }

            writer.WriteEndArray();
        }

        writer.WriteEndObject();
    }

    private static async ValueTask WriteValue(Utf8JsonWriter writer, PacedWriter target, FieldDescriptor field, object value)
    {
        switch (value)
        {
            case IMessage message when !IsSmall(message):
                await WriteMessage(writer, target, message);
                break;
            case ByteString bytes:
                await writer.WriteInChunks(target, bytes.Memory, asBase64: true);
                break;
            default:
                JsonMessageWriter.WriteValue(writer, field, value, isInStream: true);
                writer.Flush();
                await target.SendIfFull();
                break;
        }
    }
}
