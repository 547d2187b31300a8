namespace Granary.TestSupport;

/// <summary>A connection from which a client reads steadily, at a limited rate.</summary>
/// <param name="inner">The connection.</param>
/// <param name="bytesPerSecond">Returns the current limit; null for none.</param>
internal sealed class ThrottledStream(Stream inner, Func<int?> bytesPerSecond) : Stream
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(20);

    private int _allowedBytes;

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => throw new NotSupportedException(); set => throw new NotSupportedException(); }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (bytesPerSecond() is not { } rate)
        {
            return await inner.ReadAsync(buffer, cancellationToken);
        }

        if (_allowedBytes == 0)
        {
            await Task.Delay(Interval, cancellationToken);
            _allowedBytes = (int)(rate * Interval.TotalSeconds);
        }

        var count = await inner.ReadAsync(buffer[..Math.Min(buffer.Length, _allowedBytes)], cancellationToken);
        _allowedBytes -= count;
        return count;
    }

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        inner.WriteAsync(buffer, cancellationToken);

    public override Task FlushAsync(CancellationToken cancellationToken) => inner.FlushAsync(cancellationToken);

    public override void Flush() => inner.Flush();

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            inner.Dispose();
        }

        base.Dispose(disposing);
    }
}
