namespace Granary.Orleans.Client;

/// <summary>Serves one call with a stream of responses, which the client reads by long polling. A read that fails ends the stream, because its responses are lost.</summary>
/// <remarks>
/// Orleans' own <see cref="IAsyncEnumerable{T}"/> calls wait for half of the silo's response timeout, which is longer than a client's whole timeout, and
/// would keep the stream of a crashed client for twenty minutes.
/// </remarks>
[Alias("granary.stream")]
internal interface IStreamCallGrain : IGrainWithGuidKey
{
    /// <summary>How long a read waits before it returns no responses. Such a result is the heartbeat of an idle stream.</summary>
    static readonly TimeSpan PollTime = TimeSpan.FromSeconds(5);

    /// <summary>Starts the call, and makes the first read.</summary>
    [Alias("open"), ResponseTimeout("24.00:00:00")]
    Task<StoreResponse> Open(StoreRequest request, Delivery delivery, CancellationToken cancellationToken);

    /// <summary>Returns the next responses.</summary>
    [Alias("read"), ResponseTimeout("24.00:00:00")]
    Task<StoreResponse> Read(Delivery delivery, CancellationToken cancellationToken);

    /// <summary>Cancels the call.</summary>
    [Alias("close")]
    Task Close();
}
