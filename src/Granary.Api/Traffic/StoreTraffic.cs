using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Services;

namespace Granary.Api.Traffic;

/// <summary>Counts the traffic of a named store's replica, and holds its current limits. The default store has none of this.</summary>
internal sealed class StoreTraffic(TimeProvider time)
{
    private volatile Throttle? _throttle;
    private long _requests;
    private long _writtenBytes;
    private long _delayed;
    private long _rejected;

    /// <summary>Null without a limit.</summary>
    public Throttle? Throttle => _throttle;

    public long Requests => Interlocked.Read(ref _requests);

    public long WrittenBytes => Interlocked.Read(ref _writtenBytes);

    public long Delayed => Interlocked.Read(ref _delayed);

    public long Rejected => Interlocked.Read(ref _rejected);

    /// <summary>Sets the rates, of which 0 is no limit. A change ends the current delays. It must not be called concurrently.</summary>
    public void Limit(long requestsPerSecond, long bytesPerSecond)
    {
        var before = _throttle;
        if ((before?.RequestsPerSecond ?? 0, before?.BytesPerSecond ?? 0) != (requestsPerSecond, bytesPerSecond))
        {
            _throttle = requestsPerSecond > 0 || bytesPerSecond > 0 ? new Throttle(requestsPerSecond, bytesPerSecond, this, time) : null;
            before?.Lift();
        }
    }

    public void CountRequest() => Interlocked.Increment(ref _requests);

    public void CountWritten(long bytes) => Interlocked.Add(ref _writtenBytes, bytes);

    public void CountDelayed() => Interlocked.Increment(ref _delayed);

    public void CountRejected() => Interlocked.Increment(ref _rejected);

    /// <summary>Counts a stream's requests, and reads them no faster than the limits allow at that time.</summary>
    public IRequestStream<IMessage> Paced(IRequestStream<IMessage> requests, bool isExempt) => new PacedRequests(requests, this, isExempt);

    public IResponseStream<IMessage> Paced(IResponseStream<IMessage> responses) => new PacedResponses(responses, this);

    private sealed class PacedRequests(IRequestStream<IMessage> inner, StoreTraffic traffic, bool isExempt) : IRequestStream<IMessage>
    {
        public IMessage Current => inner.Current;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            if (!await inner.MoveNext(cancellationToken))
            {
                return false;
            }

            traffic.CountRequest();
            if (!isExempt && traffic.Throttle is { } throttle)
            {
                await throttle.PaceRequest(cancellationToken);
            }

            return true;
        }
    }

    private sealed class PacedResponses(IResponseStream<IMessage> inner, StoreTraffic traffic) : IResponseStream<IMessage>
    {
        public Task Write(IMessage response, bool flush, CancellationToken cancellationToken) =>
            traffic.Throttle is { BytesPerSecond: > 0 } throttle
                ? WriteInTurn(throttle, response, flush, cancellationToken)
                : inner.Write(response, flush, cancellationToken);

        private async Task WriteInTurn(Throttle throttle, IMessage response, bool flush, CancellationToken cancellationToken)
        {
            var bytes = response is StreamedWatchResponse streamed ? await streamed.Measure() : response.CalculateSize();
            var wasDelayed = await throttle.PaceResponse(bytes, cancellationToken);

            // The next response is likely to wait too.
            await inner.Write(response, flush || wasDelayed, cancellationToken);
        }
    }
}
