namespace Granary.Snapshots.Tests;

/// <summary>The pages of a snapshot waste little space, and form a tree that etcd can go on changing.</summary>
[Trait(Tier.Name, Tier.Native)]
[Needs(Need.Etcd)]
public sealed class PageLayoutTests : SnapshotTest
{
    [Fact]
    public async Task Etcd_compacts_the_leaf_that_follows_a_full_branch_page()
    {
        // A branch page holds 123 leaves, and a leaf two of these values. The last two are versions of one key.
        const int Puts = 124 * 2;
        await using var granary = await Server.Start(Product.Granary, Cancellation);
        for (var i = 1; i <= Puts; i++)
        {
            await Put(granary, $"key/{Math.Min(i, Puts - 1)}", new string('v', 1900));
        }

        await MustCompactInEtcd(granary, await Save(granary, "granary.db"));
    }

    [Fact]
    public async Task Values_just_above_a_page_do_not_double_the_file()
    {
        const int Puts = 500;
        const int ValueBytes = 4096;
        await using var granary = await Server.Start(Product.Granary, Cancellation);
        for (var i = 0; i < Puts; i++)
        {
            await Put(granary, $"key/{(i % 3 == 0 ? i : 0)}", $"{i}".PadRight(ValueBytes));
        }

        var file = await Save(granary, "granary.db");

        Assert.InRange(new FileInfo(file).Length, Puts * ValueBytes, 1.2 * Puts * ValueBytes);
        await MustCompactInEtcd(granary, file);
    }

    private static async Task MustCompactInEtcd(Server granary, string file)
    {
        await using var etcd = await EtcdOf(file);
        await MustBeAlike(granary, etcd, compacted: 0);
        var last = (await All(granary)).Header.Revision;

        var compaction = await Tool.Etcdctl(etcd, Cancellation, "compaction", "--physical", $"{last}");

        Assert.True(compaction.ExitCode == 0, compaction.All + etcd.Log);
        await MustBeAlike(granary, etcd, last);
    }
}
