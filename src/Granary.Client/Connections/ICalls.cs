using Google.Protobuf;
using Granary.Protos;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Client.Connections;

/// <summary>
/// The transport for the API's calls. Reads and idempotent requests are retried until a server responds or the call times out. Other
/// requests are retried only if they certainly were not applied.
/// </summary>
/// <remarks>Every method throws <see cref="GranaryException"/> on an error response or if no server responds.</remarks>
internal interface ICalls : IDisposable
{
    /// <summary>The time that a unary call may take, with all its attempts.</summary>
    TimeSpan CallTimeout { get; }

    /// <summary>Makes a unary call.</summary>
    /// <param name="method">The method to call.</param>
    /// <param name="request">The request.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    /// <param name="atMost">A timeout for this call, used if it is shorter than the client's call timeout.</param>
    Task<TResponse> Invoke<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken, TimeSpan? atMost = null)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse>;

    /// <summary>Makes one of several calls that must reach the same server. A transport without endpoints makes a plain call.</summary>
    /// <param name="method">The method to call.</param>
    /// <param name="request">The request.</param>
    /// <param name="affinity">The object that the calls share.</param>
    /// <param name="timeout">Replaces the client's call timeout, unless it is null.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    Task<TResponse> InvokePinned<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, Affinity affinity, TimeSpan? timeout,
        CancellationToken cancellationToken)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse> => Invoke(method, request, cancellationToken);

    /// <summary>Opens a watch stream on one server. It is not resumed after an interruption.</summary>
    IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, CancellationToken cancellationToken);

    /// <summary>The same, with a stream that serves <paramref name="progress"/> if its transport and its server can.</summary>
    IAsyncEnumerable<WatchPart> WatchWithProgress(WatchCreateRequest request, WatchProgress progress, CancellationToken token) =>
        Watch(request, token);

    /// <summary>Streams a snapshot from one server.</summary>
    IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken);

    /// <summary>Whether tokens come from the application, so that a rejected one may be replaced only later.</summary>
    bool HasTokenSource => false;

    /// <summary>Whether requests reach the server as they are, so that one may have <see cref="TxnRequest.Writes"/>.</summary>
    bool PassesBatches => false;

    /// <summary>Null unless this process may have a replica.</summary>
    ILocalReads? Local => null;

    ILogger Logger => NullLogger.Instance;
}
