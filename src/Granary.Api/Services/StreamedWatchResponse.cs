using Google.Protobuf;
using Google.Protobuf.Reflection;
using Granary.Grains.Watches;
using Granary.Protos;

namespace Granary.Api.Services;

/// <summary>One watch response whose events are read from the store while it is encoded.</summary>
/// <remarks>It passes through the pipeline as a message, but only an <see cref="Calls.IPacedCall"/> can encode it.</remarks>
internal sealed class StreamedWatchResponse(WatchResponse head, DeferredResponse deferred, CancellationToken cancellationToken) : IMessage
{
    private int? _size;

    /// <summary>The fields before the events, which are the last field.</summary>
    public WatchResponse Head => head;

    public long FirstRevision => deferred.FirstRevision;

    /// <summary>Each enumeration reads them again.</summary>
    public IAsyncEnumerable<Event> Events => deferred.Read(isEncoded: true, cancellationToken).SelectMany(static chunk => chunk);

    public MessageDescriptor Descriptor => WatchResponse.Descriptor;

    /// <summary>Returns the size of the protobuf encoding. The first call reads all events.</summary>
    /// <exception cref="WatchResponseTooLargeException">No client could decode it.</exception>
    public async Task<int> Measure()
    {
        if (_size is { } known)
        {
            return known;
        }

        long bytes = head.CalculateSize();
        await foreach (var change in Events)
        {
            bytes += CodedOutputStream.ComputeTagSize(WatchResponse.EventsFieldNumber) + CodedOutputStream.ComputeMessageSize(change);
            WatchResponseTooLargeException.ThrowIfAbove(bytes, limit: int.MaxValue, change);
        }

        _size = (int)bytes;
        return _size.Value;
    }

    int IMessage.CalculateSize() => throw NotInMemory();

    void IMessage.WriteTo(CodedOutputStream output) => throw NotInMemory();

    void IMessage.MergeFrom(CodedInputStream input) => throw NotInMemory();

    private static NotSupportedException NotInMemory() => new("A streamed response can only be encoded in chunks.");
}
