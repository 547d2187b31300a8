using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Network;

/// <summary>
/// Sends requests on one connection without waiting for the earlier responses. The other member handles them in order. If one call fails
/// or is canceled, all calls in flight fail, and the next one connects again. It is thread-safe.
/// </summary>
internal sealed class OrderedCalls
{
    private readonly Lock _gate = new();

    // Both belong to the latest call.
    private Task<PeerConnection>? _sent;
    private Task _received = Task.CompletedTask;

    public Task<PeerResponse> Call(
        PeerRequest request,
        Func<Task<PeerConnection>> connect,
        Func<PeerConnection, ValueTask<PeerResponse>> receive,
        CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            if (_sent is null || (_received.IsCompleted && (!_received.IsCompletedSuccessfully || _sent.Result.IsBroken)))
            {
                Close();
                _sent = connect();
                _received = Task.CompletedTask;
            }

            _sent = Send(_sent, request, cancellationToken);
            var response = Receive(_sent, _received, receive);
            _received = response;
            return response;
        }
    }

    public void Close()
    {
        lock (_gate)
        {
            _ = _sent?.ContinueWith(
                static sent => sent.Result.Dispose(), default, TaskContinuationOptions.OnlyOnRanToCompletion, TaskScheduler.Default);
            _sent = null;
        }
    }

    private static async Task<PeerConnection> Send(Task<PeerConnection> previous, PeerRequest request, CancellationToken cancellationToken)
    {
        var connection = await previous;
        try
        {
            await connection.Send(request, cancellationToken);
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    private static async Task<PeerResponse> Receive(
        Task<PeerConnection> sent, Task previous, Func<PeerConnection, ValueTask<PeerResponse>> receive)
    {
        var connection = await sent;
        try
        {
            await previous;
            return await receive(connection);
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }
}
