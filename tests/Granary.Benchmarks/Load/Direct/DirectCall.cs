using System.Buffers;
using System.Buffers.Binary;
using Grpc.Core;

namespace Granary.Benchmarks.Load.Direct;

/// <summary>A call that is waiting for its response.</summary>
internal abstract class DirectCall
{
    private const int PrefixBytes = 5;

    private readonly byte[] _prefix = new byte[PrefixBytes];
    private byte[]? _message;
    private int _received;

    /// <summary>The unsent part of the length-prefixed request.</summary>
    public ReadOnlyMemory<byte> Unsent { get; set; }

    /// <summary>The stream's flow-control window.</summary>
    public long Window { get; set; }

    private int Length => BinaryPrimitives.ReadInt32BigEndian(_prefix.AsSpan(1));

    public void Receive(ReadOnlySpan<byte> data)
    {
        if (_received < PrefixBytes)
        {
            var part = Math.Min(data.Length, PrefixBytes - _received);
            data[..part].CopyTo(_prefix.AsSpan(_received));
            _received += part;
            data = data[part..];
        }

        if (_received >= PrefixBytes)
        {
            _message ??= ArrayPool<byte>.Shared.Rent(Length);
            data.CopyTo(_message.AsSpan(_received - PrefixBytes));
            _received += data.Length;
        }
    }

    /// <summary>The server has ended the call. No server sends a message and then an error.</summary>
    public void End()
    {
        if (_message is null || _received != PrefixBytes + Length)
        {
            Fail();
            return;
        }

        Answer(new ReadOnlySequence<byte>(_message, 0, Length));
        ArrayPool<byte>.Shared.Return(_message);
    }

    public abstract void Fail();

    protected abstract void Answer(ReadOnlySequence<byte> message);
}

/// <param name="deserializer">Deserializes the response message.</param>
internal sealed class DirectCall<TResponse>(Func<DeserializationContext, TResponse> deserializer) : DirectCall
    where TResponse : class
{
    // Continuations run inline on the connection's thread, so the client's next request is sent together with those of the other clients
    // that got responses.
    private readonly TaskCompletionSource<TResponse?> _answer = new();

    /// <summary>The response; null if there is none.</summary>
    public Task<TResponse?> Response => _answer.Task;

    public override void Fail() => _answer.TrySetResult(null);

    protected override void Answer(ReadOnlySequence<byte> message) => _answer.TrySetResult(deserializer(new Received(message)));

    private sealed class Received(ReadOnlySequence<byte> message) : DeserializationContext
    {
        public override int PayloadLength => (int)message.Length;

        public override byte[] PayloadAsNewBuffer() => message.ToArray();

        public override ReadOnlySequence<byte> PayloadAsReadOnlySequence() => message;
    }
}
