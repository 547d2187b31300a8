using System.Runtime.InteropServices;
using Google.Protobuf;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Benchmarks.Load;

/// <summary>A watch that receives whole responses, but decodes only their cancellation and the mod revisions of their events.</summary>
/// <remarks>Copying values of 256 KB to the large object heap takes a whole CPU, so the client would limit the rate.</remarks>
internal static class RevisionWatch
{
    public static readonly Method<WatchRequest, WatchResponse> Method = new(
        MethodType.DuplexStreaming,
        Watch.Descriptor.FullName,
        "Watch",
        Marshallers.Create(static request => request.ToByteArray(), WatchRequest.Parser.ParseFrom),
        Marshallers.Create(static (_, _) => throw new NotSupportedException(), ReadResponse));

    private static WatchResponse ReadResponse(DeserializationContext context)
    {
        if (!SequenceMarshal.TryGetArray(context.PayloadAsReadOnlySequence(), out var bytes))
        {
            bytes = context.PayloadAsNewBuffer();
        }

        using var input = new CodedInputStream(bytes.Array, bytes.Offset, bytes.Count);
        var response = new WatchResponse();
        while (!input.IsAtEnd)
        {
            switch (ReadFieldNumber(input))
            {
                case WatchResponse.CanceledFieldNumber:
                    response.Canceled = input.ReadBool();
                    break;
                case WatchResponse.EventsFieldNumber:
                    response.Events.Add(ReadEvent(input));
                    break;
                default:
                    input.SkipLastField();
                    break;
            }
        }

        return response;
    }

    private static Event ReadEvent(CodedInputStream input)
    {
        var change = new Event();
        var end = ReadEnd(input);
        while (input.Position < end)
        {
            switch (ReadFieldNumber(input))
            {
                case Event.KvFieldNumber:
                    change.Kv = ReadKeyValue(input);
                    break;
                case Event.PrevKvFieldNumber:
                    change.PrevKv = ReadKeyValue(input);
                    break;
                default:
                    input.SkipLastField();
                    break;
            }
        }

        return change;
    }

    private static KeyValue ReadKeyValue(CodedInputStream input)
    {
        var keyValue = new KeyValue();
        var end = ReadEnd(input);
        while (input.Position < end)
        {
            if (ReadFieldNumber(input) == KeyValue.ModRevisionFieldNumber)
            {
                keyValue.ModRevision = input.ReadInt64();
            }
            else
            {
                input.SkipLastField();
            }
        }

        return keyValue;
    }

    private static int ReadFieldNumber(CodedInputStream input) => WireFormat.GetTagFieldNumber(input.ReadTag());

    private static long ReadEnd(CodedInputStream input)
    {
        var length = input.ReadLength();
        return input.Position + length;
    }
}
