using Granary.Replication.Engines;

namespace Granary.Replication.Tests.Postgres;

/// <summary>
/// A follower gets the records after any index that the tail still retains, and is notified when the tail no longer does.
/// </summary>
public sealed class RecordTailTests
{
    private const int RecordBytes = 1 << 20;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Only_retained_records_are_read_from_any_index()
    {
        var tail = new RecordTail(lastIndex: 10);
        for (var index = 11L; index <= 200; index++)
        {
            tail.Add(index, [Record(index)]);
            var oldest = Math.Max(11, index - 31);
            Assert.Null(await tail.Read(oldest - 2, TimeSpan.Zero, Cancellation));
            for (var after = oldest - 1; after < index; after += 5)
            {
                var read = await tail.Read(after, TimeSpan.Zero, Cancellation);
                Assert.Equal(Enumerable.Range(0, (int)Math.Min(4, index - after)).Select(i => (byte)(after + 1 + i)), read!.Select(static record => record[0]));
            }

            Assert.Empty((await tail.Read(index, TimeSpan.Zero, Cancellation))!);
            Assert.Null(await tail.Read(index + 1, TimeSpan.Zero, Cancellation));
        }
    }

    private static byte[] Record(long index)
    {
        var record = new byte[RecordBytes];
        record[0] = (byte)index;
        return record;
    }
}
