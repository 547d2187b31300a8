using System.Buffers.Binary;
using System.IO.Pipelines;
using Granary.Grains.KeyRanges;
using Microsoft.AspNetCore.Http.Features;

namespace Granary.Server.Facade;

/// <summary>A response's body that is held until <see cref="Send"/>, which gives it to the client as fast as that reads.</summary>
/// <param name="inner">The body that the client gets.</param>
/// <param name="share">Of the answer. Its pairs, if it has them, belong to the message, behind what the library writes.</param>
internal sealed class HeldBody(IHttpResponseBodyFeature inner, AnswerShare share) : IHttpResponseBodyFeature
{
    private readonly HoldingWriter _writer = new(inner.Writer, share.NewPieces());

    public PipeWriter Writer => _writer;

    public Stream Stream => _writer.AsStream(leaveOpen: true);

    /// <summary>Sends what is held; each piece is forgotten when it is on its way.</summary>
    /// <exception cref="OperationCanceledException">The client has left, or reads nothing.</exception>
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

    // gRPC writes a byte that says whether the message is compressed, and its length, before it.
    private static void Lengthen(Span<byte> message, long bytes)
    {
        var length = message[1..];
        BinaryPrimitives.WriteUInt32BigEndian(length, checked((uint)(BinaryPrimitives.ReadUInt32BigEndian(length) + bytes)));
    }

    // False when the client takes no more.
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
