using System.Buffers.Binary;
using System.IO.Pipelines;
using Granary.Grains.KeyRanges;
using Microsoft.AspNetCore.Http.Features;

namespace Granary.Server.Facade;

/// <summary>A response body that is buffered until <see cref="Send"/> transmits it at the client's pace.</summary>
/// <param name="inner">The body that the client gets.</param>
/// <param name="share">The response's reservation. Its encoded key-values, if any, are appended to the message that the library
/// writes.</param>
internal sealed class HeldBody(IHttpResponseBodyFeature inner, AnswerShare share) : IHttpResponseBodyFeature
{
    private readonly HoldingWriter _writer = new(inner.Writer, share.NewPieces());

    public PipeWriter Writer => _writer;

    public Stream Stream => _writer.AsStream(leaveOpen: true);

    /// <summary>Sends the buffered body, and releases each chunk once it has been written.</summary>
    /// <exception cref="OperationCanceledException">The client has disconnected, or is not reading.</exception>
    public async Task Send(HttpContext context)
    {
        var pairs = _writer.Held.Bytes > 0 ? share.Pairs : null;
        if (pairs is not null)
        {
            Lengthen(_writer.Held.Start, pairs.Bytes);
        }

        if (await Send(_writer.Held, context) && pairs is not null)
        {
            await Send(pairs, context);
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

    // Returns false if the client accepts no more data.
    private async Task<bool> Send(AnswerPieces pieces, HttpContext context)
    {
        foreach (var piece in pieces.Take())
        {
            var sending = inner.Writer.WriteAsync(piece, context.RequestAborted).AsTask();
            await LargeAnswers.GetsOn(sending, context);
            if ((await sending).IsCompleted)
            {
                return false;
            }
        }

        return true;
    }

    private sealed class HoldingWriter(PipeWriter outer, AnswerPieces held) : PipeWriter
    {
        public AnswerPieces Held => held;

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
