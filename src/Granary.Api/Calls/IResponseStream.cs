namespace Granary.Api.Calls;

/// <summary>The responses of a streaming call.</summary>
internal interface IResponseStream<in T>
{
    /// <summary>Sends a response, and waits while the caller is not reading. Its buffers may be reused once it is flushed.</summary>
    /// <param name="response">The response.</param>
    /// <param name="flush">False if another response follows immediately, so that the transport may send both together.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <exception cref="OperationCanceledException">The token was canceled, or the caller has disconnected.</exception>
    Task Write(T response, bool flush, CancellationToken cancellationToken);
}
