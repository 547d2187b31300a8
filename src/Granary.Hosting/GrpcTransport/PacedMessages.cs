using System.Collections;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Granary.Api.Services;
using Granary.Gateway;
using Granary.Protos;
using Granary.Storage.Binary;

namespace Granary.Hosting.GrpcTransport;

/// <summary>Encodes a large gRPC message in chunks, to the same bytes as its generated code, which can only encode it as a whole.</summary>
/// <remarks>Unknown fields are not written. The responses of streams have none, because the server builds them.</remarks>
internal static class PacedMessages
{
    // A tag and a length.
    private const int MaxPrefixBytes = 10;

    // The generated code encodes a nested message up to this size, which covers most events. Reflection is several times slower.
    private const int MaxWholeBytes = 64 << 10;

    /// <summary>Writes a message with its frame header.</summary>
    public static ValueTask Write(PacedWriter target, IMessage message)
    {
        GrpcFrames.WriteHeader(target.GetSpan(GrpcFrames.HeaderBytes), message.CalculateSize());
        target.Advance(GrpcFrames.HeaderBytes);
        return WriteFields(target, message);
    }

    /// <summary>Writes a response whose size has been measured, with its frame header.</summary>
    public static async ValueTask Write(PacedWriter target, StreamedWatchResponse response, int size)
    {
        GrpcFrames.WriteHeader(target.GetSpan(GrpcFrames.HeaderBytes), size);
        target.Advance(GrpcFrames.HeaderBytes);
        response.Head.WriteTo(target);
        var field = response.Descriptor.FindFieldByNumber(WatchResponse.EventsFieldNumber);
        await foreach (var change in target.SendBeforeWaits(response.Events))
        {
            await WriteDelimited(target, field, change);
        }
    }

    private static async ValueTask WriteFields(PacedWriter target, IMessage message)
    {
        foreach (var field in message.Descriptor.Fields.InFieldNumberOrder())
        {
            if (field.HasPresence && !field.Accessor.HasValue(message))
            {
                continue;
            }

            var value = field.Accessor.GetValue(message);
            if (field.FieldType is not (FieldType.Message or FieldType.Bytes))
            {
                WriteScalars(target, field, value);
            }
            else if (field.IsRepeated)
            {
                foreach (var item in (IEnumerable)value)
                {
                    await WriteDelimited(target, field, item);
                }
            }
            else if (field.HasPresence || value is ByteString { IsEmpty: false })
            {
                await WriteDelimited(target, field, value);
            }
        }
    }

    // A message that has only this field encodes to exactly the field.
    private static void WriteScalars(PacedWriter target, FieldDescriptor field, object value)
    {
        var alone = field.ContainingType.Parser.ParseFrom(ReadOnlySpan<byte>.Empty);
        if (field.IsRepeated)
        {
            var items = (IList)field.Accessor.GetValue(alone);
            foreach (var item in (IEnumerable)value)
            {
                items.Add(item);
            }
        }
        else
        {
            field.Accessor.SetValue(alone, value);
        }

        alone.WriteTo(target);
    }

    private static async ValueTask WriteDelimited(PacedWriter target, FieldDescriptor field, object value)
    {
        if (value is ByteString bytes)
        {
            WritePrefix(target, field, bytes.Length);
            await target.Copy(bytes.Memory);
            return;
        }

        var message = (IMessage)value;
        var size = message.CalculateSize();
        WritePrefix(target, field, size);
        if (size > MaxWholeBytes)
        {
            await WriteFields(target, message);
        }
        else
        {
            message.WriteTo(target.GetSpan(size)[..size]);
            target.Advance(size);
            await target.SendIfFull();
        }
    }

    private static void WritePrefix(PacedWriter target, FieldDescriptor field, int length)
    {
        var prefix = target.GetSpan(MaxPrefixBytes);
        var tagBytes = ByteWriter.WriteVarint(prefix, WireFormat.MakeTag(field.FieldNumber, WireFormat.WireType.LengthDelimited));
        target.Advance(tagBytes + ByteWriter.WriteVarint(prefix[tagBytes..], length));
    }
}
