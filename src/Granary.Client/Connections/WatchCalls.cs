using System.Buffers;
using System.Text;
using Google.Protobuf;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>
/// The gRPC watch call. Responses are parsed directly into the client's types, because going through protobuf's objects would take 50% more
/// memory per event. The field numbers are those of the .proto files.
/// </summary>
internal static class WatchCalls
{
    private const int EventsField = 11;

    private static readonly Method<WatchRequest, WatchPart> Method = new(
        MethodType.DuplexStreaming,
        "etcdserverpb.Watch",
        "Watch",
        Marshallers.Create(static request => request.ToByteArray(), WatchRequest.Parser.ParseFrom),
        Marshallers.Create<WatchPart>(static (_, _) => throw new NotSupportedException(), static context => Read(context.PayloadAsReadOnlySequence())));

    public static AsyncDuplexStreamingCall<WatchRequest, WatchPart> Watch(this CallInvoker invoker, CallOptions options) =>
        invoker.AsyncDuplexStreamingCall(Method, host: null, options);

    /// <summary>Parses a <see cref="WatchResponse"/>.</summary>
    /// <exception cref="IOException">The message is malformed.</exception>
    public static WatchPart Read(ReadOnlySequence<byte> response) => Read(response.IsSingleSegment ? response.FirstSpan : response.ToArray());

    private static WatchPart Read(ReadOnlySpan<byte> response)
    {
        var (revision, compactRevision) = (0L, 0L);
        var (isCreation, isCanceled, isFragment) = (false, false, false);
        var clusterId = 0UL;
        var reason = "";
        var events = new WatchEvent[Count(response)];
        var read = 0;
        for (var fields = new WireFields(response); fields.Next();)
        {
            switch (fields.Number)
            {
                case 1:
                    revision = ReadHeader(fields.Bytes, out clusterId);
                    break;
                case 3:
                    isCreation = fields.Value != 0;
                    break;
                case 4:
                    isCanceled = fields.Value != 0;
                    break;
                case 5:
                    compactRevision = fields.Value;
                    break;
                case 6:
                    reason = Encoding.UTF8.GetString(fields.Bytes);
                    break;
                case 7:
                    isFragment = fields.Value != 0;
                    break;
                case EventsField:
                    events[read++] = Event(fields.Bytes);
                    break;
            }
        }

        return new WatchPart
        {
            StoreRevision = revision,
            ClusterId = clusterId,
            IsCreation = isCreation,
            Refusal = isCanceled ? reason : null,
            CompactRevision = compactRevision,
            IsFragment = isFragment,
            Events = events,
        };
    }

    private static int Count(ReadOnlySpan<byte> response)
    {
        var count = 0;
        for (var fields = new WireFields(response); fields.Next();)
        {
            count += fields.Number == EventsField ? 1 : 0;
        }

        return count;
    }

    // Returns the revision.
    private static long ReadHeader(ReadOnlySpan<byte> header, out ulong clusterId)
    {
        clusterId = 0;
        var revision = 0L;
        for (var fields = new WireFields(header); fields.Next();)
        {
            clusterId = fields.Number == 1 ? (ulong)fields.Value : clusterId;
            revision = fields.Number == 3 ? fields.Value : revision;
        }

        return revision;
    }

    private static WatchEvent Event(ReadOnlySpan<byte> message)
    {
        var isDeletion = false;
        KeyValue? keyValue = null;
        KeyValue? previous = null;
        for (var fields = new WireFields(message); fields.Next();)
        {
            switch (fields.Number)
            {
                case 1:
                    isDeletion = fields.Value == (long)Protos.Event.Types.EventType.Delete;
                    break;
                case 2:
                    keyValue = ReadKeyValue(fields.Bytes);
                    break;
                case 3:
                    previous = ReadKeyValue(fields.Bytes);
                    break;
            }
        }

        return new WatchEvent { IsDeletion = isDeletion, KeyValue = keyValue ?? throw new IOException("Cannot parse the response: an event has no key."), Previous = previous };
    }

    private static KeyValue ReadKeyValue(ReadOnlySpan<byte> keyValue)
    {
        Bytes key = default;
        Bytes value = default;
        var (createRevision, modRevision, version, lease) = (0L, 0L, 0L, 0L);
        for (var fields = new WireFields(keyValue); fields.Next();)
        {
            switch (fields.Number)
            {
                case 1:
                    key = fields.Bytes.ToArray();
                    break;
                case 2:
                    createRevision = fields.Value;
                    break;
                case 3:
                    modRevision = fields.Value;
                    break;
                case 4:
                    version = fields.Value;
                    break;
                case 5:
                    value = fields.Bytes.ToArray();
                    break;
                case 6:
                    lease = fields.Value;
                    break;
            }
        }

        return new KeyValue { Key = key, Value = value, CreateRevision = createRevision, ModRevision = modRevision, Version = version, LeaseId = lease };
    }
}
