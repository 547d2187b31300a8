using Granary.Storage.Replicas.Records;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Storage.Tests;

public sealed class RecordBufferTests
{
    [Fact]
    public void The_lag_is_zero_only_when_all_records_are_confirmed()
    {
        var time = new FakeTimeProvider();
        var records = new RecordBuffer(ReplicaState.Initial, maxBytes: 1 << 20, time);

        records.Append(1, new RevisionBumpRecord(2), ReplicaState.Initial with { AppliedIndex = 1, Revision = 2 });
        Assert.NotEqual(TimeSpan.Zero, records.Lag);

        records.Confirm(1, time.GetUtcNow());
        Assert.Equal(TimeSpan.Zero, records.Lag);
    }
}
