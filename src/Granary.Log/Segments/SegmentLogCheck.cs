namespace Granary.Log.Segments;

/// <summary>Verifies a log as opening it would, without changing anything.</summary>
/// <param name="FirstIndex">The index of the first record in the log.</param>
/// <param name="LastIndex">The index of the last record.</param>
/// <param name="Replayed">The number of records after the state's last one, all of which can be decoded.</param>
public sealed record SegmentLogCheck(long FirstIndex, long LastIndex, long Replayed)
{
    /// <param name="directory">The log's directory.</param>
    /// <param name="after">The last record that the state holds. Null decodes every record that has not been recycled.</param>
    /// <param name="decode">Decodes each later record, and throws <see cref="InvalidDataException"/> if it cannot.</param>
    /// <returns>The result; null if there is no log, which is valid only for a state that holds no records.</returns>
    /// <exception cref="LogDamagedException">The log differs from what was made durable, or is inconsistent with the state.</exception>
    public static SegmentLogCheck? Run(string directory, long? after, ReplayRecord decode)
    {
        var found = Directory.Exists(directory) ? LogVerification.Verify(directory, DiskLogFiles.Instance) : null;
        var start = after ?? (found is null ? 0 : found.Segments[0].FirstIndex - 1);
        LogRecovery.RequireFit(directory, found, start);
        if (found is null)
        {
            return null;
        }

        var replayed = 0L;
        LogVerification.Replay(found, DiskLogFiles.Instance, start, (index, record) =>
        {
            try
            {
                decode(index, record);
            }
            catch (InvalidDataException exception)
            {
                throw new LogDamagedException(found.Last.Path, 0, $"record {index}: {exception.Message}", exception);
            }

            replayed++;
        });
        return new SegmentLogCheck(found.Segments[0].FirstIndex, found.LastIndex, replayed);
    }
}
