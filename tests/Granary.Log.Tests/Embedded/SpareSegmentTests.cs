namespace Granary.Log.Tests.Embedded;

public sealed class SpareSegmentTests
{
    // On a slow disk, each further flush brings a Raft leader closer to its election timeout.
    [Fact]
    public void A_spare_for_which_a_record_waits_is_flushed_once()
    {
        using var directory = new LogDirectory();
        var flushes = 0;
        var files = new FaultyFiles((call, _) =>
        {
            Interlocked.Add(ref flushes, call is FileCall.Flush or FileCall.SyncDirectory ? 1 : 0);
            return false;
        });
        var options = OpenedLog.Options(directory) with { FirstSegmentBytes = 1 << 20, SegmentBytes = 8 << 20, MaxRecordBytes = 2 << 20 };
        using var log = OpenedLog.Open(options, files: files);
        flushes = 0;

        log.Stage(new byte[1 << 20]);

        Assert.Equal(1, flushes);
    }
}
