using Granary.Streams.Reading;
using Orleans.Concurrency;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>Reads one stream for one client, which keeps the position. Its aliases are a wire format between releases.</summary>
[Alias("Granary.IStreamReaderGrain")]
internal interface IStreamReaderGrain : IGrainWithGuidKey
{
    /// <summary>Returns the store's revision, by a linearizable read.</summary>
    [Alias("GetRevision")]
    Task<long> GetRevision();

    /// <summary>Waits for the items from a position on. After some seconds without any, returns an empty batch that may advance.</summary>
    /// <remarks>Orleans does not fail the calls that a lost gateway was serving, so the timeout is the failover time.</remarks>
    [Alias("Read"), ResponseTimeout("00:00:06")]
    Task<StreamBatch> Read(StreamId stream, ItemPosition from, CancellationToken cancellationToken);

    [Alias("Close"), OneWay]
    Task Close();
}
