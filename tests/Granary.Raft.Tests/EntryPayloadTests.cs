using Granary.Replication.Raft.Log;

namespace Granary.Raft.Tests;

public sealed class EntryPayloadTests
{
    [Fact]
    public void A_group_has_the_released_encoding_and_leaves_out_unfinished_records()
    {
        var large = Enumerable.Repeat((byte)8, 300).ToArray();

        var payload = EntryPayload.OfGroup(5, [7, 99, 99, .. large], [0..1, 3..303]);

        byte[] header = [1, 0, 0, 0, 0, 0, 0, 0, 5, 0, 0, 0, 0, 0, 0, 0, 6];
        Assert.Equal([.. header, 1, 7, 0xac, 0x02, .. large], payload);
    }
}
