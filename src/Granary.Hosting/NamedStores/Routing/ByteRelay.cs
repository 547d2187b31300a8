using System.Buffers;
using System.IO.Pipelines;

namespace Granary.Hosting.NamedStores.Routing;

/// <summary>Copies bytes between two connections, with backpressure.</summary>
internal static class ByteRelay
{
    /// <summary>Runs until either side ends or fails, which its owner notices by itself.</summary>
    public static async Task Run(IDuplexPipe first, IDuplexPipe second, CancellationToken cancellationToken)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task[] copies = [Copy(first.Input, second.Output, ended.Token), Copy(second.Input, first.Output, ended.Token)];
        await Task.WhenAny(copies);
        await ended.CancelAsync();
        await Task.WhenAll(copies).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    // CopyToAsync would flush after each block of 4 KiB.
    private static async Task Copy(PipeReader source, PipeWriter target, CancellationToken cancellationToken)
    {
        const int MaxBytesPerFlush = 64 << 10;
        while (await source.ReadAsync(cancellationToken) is { Buffer: { IsEmpty: false } buffer })
        {
            var length = (int)Math.Min(buffer.Length, MaxBytesPerFlush);
            buffer.Slice(0, length).CopyTo(target.GetSpan(length));
            target.Advance(length);
            source.AdvanceTo(buffer.GetPosition(length));
            if (await target.FlushAsync(cancellationToken) is { IsCompleted: true })
            {
                return;
            }
        }
    }
}
