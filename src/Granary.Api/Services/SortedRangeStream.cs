using Granary.Api.Calls;
using Granary.Grains.Responses;
using Granary.Protos;

namespace Granary.Api.Services;

/// <summary>Sends the response of a Range as a RangeStream, for a result that is not in key order and so must be read whole.</summary>
/// <remarks>etcd sorts each chunk by itself, and so repeats and skips keys from the second chunk on.</remarks>
internal sealed class SortedRangeStream(Stall stall, ApiOptions options)
{
    public async Task Send(RangeResponse whole, IResponseStream<RangeStreamResponse> target, CancellationToken cancellationToken)
    {
        var chunk = new RangeResponse();
        var bytes = 0;
        foreach (var keyValue in whole.Kvs)
        {
            if (bytes >= options.MaxRequestBytes / 2)
            {
                await Write(chunk, target, cancellationToken);
                (chunk, bytes) = (new RangeResponse(), 0);
            }

            chunk.Kvs.Add(keyValue);
            bytes += keyValue.CalculateSize();
        }

        (chunk.Header, chunk.More, chunk.Count) = (whole.Header, whole.More, whole.Count);
        await Write(chunk, target, cancellationToken);
    }

    private async Task Write(RangeResponse chunk, IResponseStream<RangeStreamResponse> target, CancellationToken cancellationToken)
    {
        await target.Write(new RangeStreamResponse { RangeResponse = chunk }, flush: true, cancellationToken);
        stall.RecordProgress();
    }
}
