namespace Granary.Api.Calls;

/// <summary>The requests of a streaming call.</summary>
internal interface IRequestStream<out T>
{
    /// <summary>The request that <see cref="MoveNext"/> has read.</summary>
    T Current { get; }

    /// <summary>Reads the next request; false once the caller has sent all of them. It completes synchronously if one has already arrived.</summary>
    /// <exception cref="Mvcc.Errors.EtcdException">The request is malformed.</exception>
    /// <exception cref="OperationCanceledException">The token was canceled, or the caller has disconnected.</exception>
    Task<bool> MoveNext(CancellationToken cancellationToken);
}
