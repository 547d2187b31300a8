using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.Listening;

/// <summary>Counts the bytes that go over a set of connections.</summary>
internal sealed class TrafficCounter
{
    private long _received;
    private long _sent;

    public long ReceivedBytes => Interlocked.Read(ref _received);

    public long SentBytes => Interlocked.Read(ref _sent);

    /// <summary>Serves a connection, counting.</summary>
    /// <param name="connection">The connection.</param>
    /// <param name="next">Serves it.</param>
    /// <param name="onReceived">Called whenever data arrives on this connection, even if it is only a part of a message.</param>
    public async Task Serve(ConnectionContext connection, ConnectionDelegate next, Action? onReceived = null)
    {
        var transport = connection.Transport;
        var input = new CountedReader(transport.Input, this, onReceived);
        connection.Transport = new DuplexPipe(input, new CountedWriter(transport.Output, this));
        try
        {
            await next(connection);
        }
        finally
        {
            connection.Transport = transport;
        }
    }

    private sealed class CountedReader(PipeReader inner, TrafficCounter traffic, Action? onReceived) : PipeReader
    {
        private ReadOnlySequence<byte> _read;

        public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
        {
            var bytes = _read.IsEmpty ? 0 : _read.Slice(0, consumed).Length;
            _read = default;
            if (bytes > 0)
            {
                Interlocked.Add(ref traffic._received, bytes);
            }

            inner.AdvanceTo(consumed, examined);
        }

        public override void CancelPendingRead() => inner.CancelPendingRead();

        public override void Complete(Exception? exception = null) => inner.Complete(exception);

        public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
        {
            var read = inner.ReadAsync(cancellationToken);
            return read.IsCompletedSuccessfully ? new(Noted(read.Result)) : Await(read);
        }

        public override bool TryRead(out ReadResult result)
        {
            var has = inner.TryRead(out result);
            if (has)
            {
                Noted(result);
            }

            return has;
        }

        [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
        private async ValueTask<ReadResult> Await(ValueTask<ReadResult> read) => Noted(await read);

        private ReadResult Noted(ReadResult result)
        {
            _read = result.Buffer;
            onReceived?.Invoke();
            return result;
        }
    }

    private sealed class CountedWriter(PipeWriter inner, TrafficCounter traffic) : PipeWriter
    {
        // The shared counter is updated once per flush, because a response is written in many chunks.
        private long _written;

        public override bool CanGetUnflushedBytes => inner.CanGetUnflushedBytes;

        public override long UnflushedBytes => inner.UnflushedBytes;

        public override void Advance(int bytes)
        {
            _written += bytes;
            inner.Advance(bytes);
        }

        public override void CancelPendingFlush() => inner.CancelPendingFlush();

        public override void Complete(Exception? exception = null)
        {
            Count();
            inner.Complete(exception);
        }

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
        {
            Count();
            return inner.FlushAsync(cancellationToken);
        }

        public override Memory<byte> GetMemory(int sizeHint = 0) => inner.GetMemory(sizeHint);

        public override Span<byte> GetSpan(int sizeHint = 0) => inner.GetSpan(sizeHint);

        private void Count()
        {
            Interlocked.Add(ref traffic._sent, _written);
            _written = 0;
        }
    }
}
