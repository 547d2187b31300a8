using Granary.Storage.Usage;

namespace Granary.Storage.Tests;

public sealed class RetainedDataTests
{
    [Fact]
    public void A_compaction_of_a_long_history_releases_at_most_a_thousandth_too_much()
    {
        const int Revisions = 1_000_000;
        const int VersionBytes = 100;
        var data = new RetainedData();

        // A scan finds the versions of a key from the newest to the oldest.
        for (var revision = Revisions; revision > 0; revision--)
        {
            data.AddSuperseded(VersionBytes - RetainedData.EntryBytes, revision);
        }

        foreach (var compacted in (long[])[7, 12_345, 500_001, 900_000])
        {
            data.Compact(compacted);
            var exact = (Revisions - compacted) * VersionBytes;
            Assert.InRange(data.Bytes, exact - (Revisions / 1000 * VersionBytes), exact);
        }

        data.Compact(Revisions);
        Assert.Equal(0, data.Bytes);
    }
}
