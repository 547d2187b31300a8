using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.Listening;

/// <summary>Puts <see cref="LateFrames"/> between an HTTP/2 connection's decrypted bytes and Kestrel.</summary>
internal sealed class LateFrameTransport(IDuplexPipe inner, LateFrames frames) : IDuplexPipe
{
    public PipeReader Input { get; } = new Reader(inner.Input, frames);

    public PipeWriter Output { get; } = new Writer(inner.Output, frames);

    public static async Task Serve(ConnectionContext connection, ConnectionDelegate next)
    {
        var transport = connection.Transport;
        if (connection.IsHttp2())
        {
            connection.Transport = new LateFrameTransport(transport, new LateFrames());
        }

        try
        {
            await next(connection);
        }
        finally
        {
            connection.Transport = transport;
        }
    }

    private sealed class Reader(PipeReader inner, LateFrames frames) : PipeReader
    {
        private ReadOnlySequence<byte> _read;
        private SequencePosition _endOfArrived;

        public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
        {
            frames.OnConsumed(_read.IsEmpty ? 0 : _read.Slice(0, consumed).Length);
            inner.AdvanceTo(consumed, examined.Equals(_read.End) ? _endOfArrived : examined);
            _read = default;
        }

        public override void CancelPendingRead() => inner.CancelPendingRead();

        public override void Complete(Exception? exception = null) => inner.Complete(exception);

        [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
        public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
        {
            while (true)
            {
                if (TryPass(await inner.ReadAsync(cancellationToken), out var result))
                {
                    return result;
                }
            }
        }

        public override bool TryRead(out ReadResult result) => inner.TryRead(out result) && TryPass(result, out result);

        // Kestrel copies whatever it sees, so it must not see a header that may still be overwritten.
        private bool TryPass(ReadResult arrived, out ReadResult passed)
        {
            _read = arrived.Buffer.Slice(0, frames.Inspect(arrived.Buffer));
            _endOfArrived = arrived.Buffer.End;
            passed = new ReadResult(_read, arrived.IsCanceled, arrived.IsCompleted);
            if (_read.IsEmpty && !arrived.IsCanceled && !arrived.IsCompleted)
            {
                AdvanceTo(_read.End);
                return false;
            }

            return true;
        }
    }

    private sealed class Writer(PipeWriter inner, LateFrames frames) : PipeWriter
    {
        private Memory<byte> _block;

        public override bool CanGetUnflushedBytes => inner.CanGetUnflushedBytes;

        public override long UnflushedBytes => inner.UnflushedBytes;

        public override void Advance(int bytes)
        {
            frames.OnWritten(_block.Span[..bytes]);
            _block = _block[bytes..];
            inner.Advance(bytes);
        }

        public override void CancelPendingFlush() => inner.CancelPendingFlush();

        public override void Complete(Exception? exception = null) => inner.Complete(exception);

        // Kestrel writes whole frames and flushes under one lock.
        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
        {
            frames.WriteCredit(inner);
            return inner.FlushAsync(cancellationToken);
        }

        public override Memory<byte> GetMemory(int sizeHint = 0) => _block = inner.GetMemory(sizeHint);

        public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;
    }
}
