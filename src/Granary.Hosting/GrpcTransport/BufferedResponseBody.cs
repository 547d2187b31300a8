using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using Granary.Gateway;
using Granary.Grains.KeyRanges;
using Microsoft.AspNetCore.Http.Features;

namespace Granary.Hosting.GrpcTransport;

/// <summary>A response body that is buffered until <see cref="Send"/> transmits it at the client's pace.</summary>
/// <param name="inner">The body that the client gets.</param>
/// <param name="reservation">The response's reservation. Its encoded key-values, if any, are appended to the message that the library
/// writes.</param>
internal sealed class BufferedResponseBody(IHttpResponseBodyFeature inner, ResponseReservation reservation, ArrayPool<byte> chunks)
    : IHttpResponseBodyFeature
{
    private readonly HoldingWriter _writer = new(inner.Writer, new ResponseChunks(chunks));

    public PipeWriter Writer => _writer;

    public Stream Stream => _writer.AsStream(leaveOpen: true);

    /// <summary>Sends the buffered body, and releases each chunk once it has been written.</summary>
    /// <exception cref="OperationCanceledException">The client has disconnected, or is not reading.</exception>
    public Task Send(HttpContext context)
    {
        // The library writes nothing after the deadline.
        if (_writer.Held.Bytes == 0)
        {
            return Task.CompletedTask;
        }

        Lengthen(_writer.Held.Start, reservation.EncodedKeyValues?.Bytes ?? 0);
        context.Features.Set(inner);
        return ResponseSender.Write(context, Encode, CancellationToken.None);

        async ValueTask Encode(PacedWriter target)
        {
            foreach (var part in _writer.Held.Take().Concat(reservation.EncodedKeyValues?.Take() ?? []))
            {
                await target.Copy(part);
                reservation.ReleaseSent(part.Length);
            }
        }
    }

    public void DisableBuffering() => inner.DisableBuffering();

    public Task StartAsync(CancellationToken cancellationToken = default) => inner.StartAsync(cancellationToken);

    public Task SendFileAsync(string path, long offset, long? count, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException("A gRPC service cannot send files.");

    public Task CompleteAsync() => inner.CompleteAsync();

    // Patches the length in the gRPC frame header, which follows the compression flag byte.
    private static void Lengthen(Span<byte> message, long bytes)
    {
        var length = message[1..];
        BinaryPrimitives.WriteUInt32BigEndian(length, checked((uint)(BinaryPrimitives.ReadUInt32BigEndian(length) + bytes)));
    }

    private sealed class HoldingWriter(PipeWriter outer, ResponseChunks held) : PipeWriter
    {
        public ResponseChunks Held => held;

        public override bool CanGetUnflushedBytes => true;

        public override long UnflushedBytes => held.Bytes;

        public override Memory<byte> GetMemory(int sizeHint = 0) => held.GetMemory(sizeHint);

        public override Span<byte> GetSpan(int sizeHint = 0) => held.GetSpan(sizeHint);

        public override void Advance(int bytes) => held.Advance(bytes);

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default) => new(new FlushResult(false, false));

        public override void CancelPendingFlush()
        {
        }

        public override void Complete(Exception? exception = null) => outer.Complete(exception);
    }
}
