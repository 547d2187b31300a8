using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.Listening;

/// <summary>Gives a large flush of a connection larger blocks than Kestrel's 4 KiB.</summary>
/// <remarks>
/// Each block costs a lock, a pool operation and a socket buffer. With TLS, each also becomes a record, and a flush of the socket's pipe.
/// A TLS connection therefore has one such writer above the encryption and one below it.
/// </remarks>
internal sealed class BulkWriter(PipeWriter inner) : PipeWriter
{
    private const int BulkBytes = 8 << 10;
    private const int BulkBlockBytes = 32 << 10;

    private long _unflushedBytes;

    // The space that is left in the current block.
    private int _freeBytes;

    /// <summary>Whether <see cref="WriteAsync"/> leaves its bytes to the next flush. The TLS stream calls it for each block.</summary>
    public bool DefersWrites { get; set; }

    public override bool CanGetUnflushedBytes => inner.CanGetUnflushedBytes;

    public override long UnflushedBytes => inner.UnflushedBytes;

    /// <summary>Serves a connection through a new writer, which is also a feature of the connection.</summary>
    public static async Task Serve(ConnectionContext connection, ConnectionDelegate next)
    {
        var transport = connection.Transport;
        var writer = new BulkWriter(transport.Output);
        connection.Features.Set(writer);
        connection.Transport = new DuplexPipe(transport.Input, writer);
        try
        {
            await next(connection);
        }
        finally
        {
            connection.Transport = transport;
        }
    }

    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        var startsBulkBlock = _unflushedBytes >= BulkBytes && _freeBytes < Math.Max(sizeHint, 1);
        var block = inner.GetMemory(startsBulkBlock ? Math.Max(sizeHint, BulkBlockBytes) : sizeHint);
        _freeBytes = block.Length;
        return block;
    }

    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public override void Advance(int bytes)
    {
        _unflushedBytes += bytes;
        _freeBytes -= bytes;
        inner.Advance(bytes);
    }

    public override ValueTask<FlushResult> WriteAsync(ReadOnlyMemory<byte> source, CancellationToken cancellationToken = default)
    {
        this.Write(source.Span);
        return DefersWrites ? default : FlushAsync(cancellationToken);
    }

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        _unflushedBytes = 0;
        return inner.FlushAsync(cancellationToken);
    }

    public override void CancelPendingFlush() => inner.CancelPendingFlush();

    public override void Complete(Exception? exception = null) => inner.Complete(exception);

    public override ValueTask CompleteAsync(Exception? exception = null) => inner.CompleteAsync(exception);
}
