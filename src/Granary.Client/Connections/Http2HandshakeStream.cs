namespace Granary.Client.Connections;

/// <summary>Delays the requests on a new HTTP/2 connection until the server has sent its first frame, as gRPC for Go does.</summary>
/// <remarks>
/// A stopping server closes the connections that it has just accepted, or starts them with GOAWAY. .NET sends requests without waiting,
/// so a write on such a connection would have an unknown outcome and could not be retried.
/// </remarks>
/// <param name="transport">The connection.</param>
/// <param name="timeout">
/// How long the first request waits. Keep-alive pings are not enough: their expiry does not fail the requests that are queued behind it.
/// </param>
internal sealed class Http2HandshakeStream(Stream transport, TimeSpan timeout) : Stream
{
    private const int FrameTypeOffset = 3;
    private const byte GoAway = 7;

    // The result is null once requests may be sent.
    private readonly TaskCompletionSource<Http2HandshakeException?> _outcome = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _isPrefaceSent;
    private int _received;

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    private bool IsEstablished => _outcome.Task is { IsCompleted: true, Result: null };

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        IsEstablished ? transport.ReadAsync(buffer, cancellationToken) : ReadDuringHandshake(buffer, cancellationToken);

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        !_isPrefaceSent ? WritePreface(buffer, cancellationToken)
        : IsEstablished ? transport.WriteAsync(buffer, cancellationToken)
        : WriteAfterHandshake(buffer, cancellationToken);

    public override Task FlushAsync(CancellationToken cancellationToken) => transport.FlushAsync(cancellationToken);

    public override void Flush() => transport.Flush();

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            Fail(new ObjectDisposedException(nameof(Http2HandshakeStream)));
            transport.Dispose();
        }

        base.Dispose(disposing);
    }

    private async ValueTask<int> ReadDuringHandshake(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        int count;
        try
        {
            count = await transport.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
        }
        catch (IOException exception)
        {
            throw Fail(exception);
        }

        // An empty read only waits for data. Anything but GOAWAY is left to .NET, which reports a server that does not speak HTTP/2.
        var type = FrameTypeOffset - _received;
        if ((count == 0 && !buffer.IsEmpty) || (count > type && buffer.Span[type] == GoAway))
        {
            throw Fail(cause: null);
        }

        if (count > type)
        {
            _outcome.TrySetResult(null);
        }
        else
        {
            _received += count;
        }

        return count;
    }

    // .NET's first write holds the preface and its settings, and never a request.
    private async ValueTask WritePreface(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken)
    {
        _isPrefaceSent = true;
        try
        {
            await transport.WriteAsync(buffer, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception exception) when (exception is IOException or ObjectDisposedException)
        {
            // If the reader has failed first, .NET has disposed of the stream, and the reader's error is the cause.
            var failure = Fail(exception);
            throw await _outcome.Task.ConfigureAwait(false) ?? failure;
        }
    }

    private async ValueTask WriteAfterHandshake(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken)
    {
        try
        {
            await _outcome.Task.WaitAsync(timeout, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            // This has no effect if the server's frame has arrived in the meantime.
            Fail(new TimeoutException("The server accepted the connection, but did not respond within the connect timeout."));
        }

        if (await _outcome.Task.ConfigureAwait(false) is { } failure)
        {
            throw failure;
        }

        await transport.WriteAsync(buffer, cancellationToken).ConfigureAwait(false);
    }

    private Http2HandshakeException Fail(Exception? cause)
    {
        var failure = new Http2HandshakeException(cause);
        _outcome.TrySetResult(failure);
        return failure;
    }
}
