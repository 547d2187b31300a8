namespace Granary.Grains.KeyRanges;

/// <summary>Owns the writes of one range of the keyspace for one term of leadership. Its key is <see cref="KeyRangeGrainKey"/>.</summary>
[Alias("Granary.IKeyRangeGrain")]
public interface IKeyRangeGrain : IGrainWithStringKey, IRangeWriter
{
    /// <summary>
    /// Wakes the grain to process the writes queued on its silo. It is called when the grain is idle; the grain then continues until the queue is
    /// empty.
    /// </summary>
    [Alias("Wake")]
    ValueTask Wake();

    /// <summary>Pauses the range between two batches, for a write that spans several ranges. Returns once nothing is in flight.</summary>
    /// <param name="latch">Identifies the holder. It was opened in this term's latch table.</param>
    /// <param name="cancellationToken">Cancels the wait for the latch.</param>
    [Alias("Latch")]
    ValueTask Latch(Guid latch, CancellationToken cancellationToken);

    /// <summary>Resumes the range, and returns once it has started its next commit, if it has one.</summary>
    /// <remarks>Releasing a latch that is not held is not an error, because it may have expired.</remarks>
    [Alias("Release")]
    ValueTask Release(Guid latch);
}
