using System.Runtime.CompilerServices;

namespace Granary.Client.Connections;

/// <summary>Controls when the writes of an HTTP/2 connection start, and how long they may block.</summary>
/// <remarks>
/// <para>
/// Requests wait for the server's first frame, as in gRPC for Go. A stopping server closes the connections that it has just accepted, or
/// starts them with GOAWAY. .NET does not wait, so a write on such a connection would have an unknown outcome and could not be retried.
/// </para>
/// <para>
/// When a keep-alive ping times out, .NET neither ends a blocked write nor fails the requests that are queued behind it. Without the
/// timeouts here, a queued watch would wait until the operating system closes the connection.
/// </para>
/// </remarks>
/// <param name="transport">The connection.</param>
/// <param name="handshakeTimeout">How long the first request waits for the server's first frame.</param>
/// <param name="writeTimeout">How long a write waits for space in the send buffer before the connection is closed.</param>
/// <param name="owner">Counts the received bytes, and tracks this stream until it is disposed of.</param>
internal sealed class Http2TransportStream(Stream transport, TimeSpan handshakeTimeout, TimeSpan writeTimeout, Transports owner) : Stream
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

    public bool IsEstablished => _outcome.Task is { IsCompleted: true, Result: null };

    /// <summary>Fails the waiting requests as not sent. It has no effect once the server's first frame has arrived.</summary>
    public void TimeOutHandshake() => Fail(new TimeoutException("The server accepted the connection, but did not respond in time."));

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        IsEstablished ? ReadAndCount(buffer, cancellationToken) : ReadDuringHandshake(buffer, cancellationToken);

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        !_isPrefaceSent ? WritePreface(buffer, cancellationToken)
        : IsEstablished ? WriteWithTimeout(buffer, cancellationToken)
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
            Fail(new ObjectDisposedException(nameof(Http2TransportStream)));
            owner.Remove(this);
            transport.Dispose();
        }

        base.Dispose(disposing);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<int> ReadAndCount(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        var count = await transport.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
        owner.CountReceived(count);
        return count;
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
            await _outcome.Task.WaitAsync(handshakeTimeout, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            TimeOutHandshake();
        }

        if (await _outcome.Task.ConfigureAwait(false) is { } failure)
        {
            throw failure;
        }

        await WriteWithTimeout(buffer, cancellationToken).ConfigureAwait(false);
    }

    private async ValueTask WriteWithTimeout(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken)
    {
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var write = transport.WriteAsync(buffer, cancellation.Token);
        if (!write.IsCompleted)
        {
            cancellation.CancelAfter(writeTimeout);
        }

        try
        {
            await write.ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IOException("Timed out sending to the server: the connection's send buffer stayed full.");
        }
    }

    private Http2HandshakeException Fail(Exception? cause)
    {
        var failure = new Http2HandshakeException(cause);
        _outcome.TrySetResult(failure);
        return failure;
    }
}
