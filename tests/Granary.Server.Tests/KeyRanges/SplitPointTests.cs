using Google.Protobuf;
using Granary.Grains.Balancing;
using Granary.Grains.Usage;
using Granary.Mvcc.Keys;
using Granary.Storage.Usage;

namespace Granary.Server.Tests.KeyRanges;

/// <summary>The keys at which a range is split automatically.</summary>
public sealed class SplitPointTests
{
    [Fact]
    public void A_shallow_slash_wins_over_a_more_even_split() =>
        Assert.Equal("/b/", SplitPoints.BySize([Version("/a/1", 30), Version("/b/x/1", 20), Version("/b/y/1", 50)], [])!.ToStringUtf8());

    [Fact]
    public void Flat_keys_are_split_in_the_middle() =>
        Assert.Equal("k5", SplitPoints.BySize(Enumerable.Range(0, 10).Select(i => Version($"k{i}x", 1)), [])!.ToStringUtf8());

    [Fact]
    public void Keys_that_txns_often_use_together_are_not_separated()
    {
        SampledVersion[] versions = [Version("/a/1", 30), Version("/b/1", 30), Version("/c/1", 40)];
        Assert.Equal("/c/", SplitPoints.BySize(versions, [])!.ToStringUtf8());
        Assert.Equal("/b/", SplitPoints.BySize(versions, Writes(3, "/b/1", "/c/1"))!.ToStringUtf8());
        Assert.Null(SplitPoints.BySize(versions, Writes(3, "/a/1", "/c/1")));
    }

    [Fact]
    public void Cheap_writes_are_separated_from_expensive_ones_but_not_from_each_other()
    {
        var cheap = Writes(10, "/light/1", "/light/1");
        Assert.Equal("/light/", SplitPoints.Isolating([.. cheap, .. Writes(200, "/heavy/1", "/heavy/9", milliseconds: 5)], [])!.ToStringUtf8());
        Assert.Null(SplitPoints.Isolating([.. cheap, .. Writes(200, "/other/1", "/other/1"), .. Writes(2, "/other/2", "/other/2", milliseconds: 5)], []));
    }

    [Fact]
    public void No_boundary_contains_an_indexed_value()
    {
        const string Entries = "orleans/shop/indexes/Account/email/0a1b2c3d/entries/";
        SampledVersion[] entries = [Version($"{Entries}sada@example.com!Default/a", 1), Version($"{Entries}sbob@example.com!Default/b", 1)];

        Assert.Null(SplitPoints.BySize(entries, []));
        Assert.Equal("orleans/shop/storage/", SplitPoints.BySize([.. entries, Version("orleans/shop/storage/a", 2)], [])!.ToStringUtf8());
    }

    private static SampledVersion Version(string key, double bytes) => new(ByteString.CopyFromUtf8(key), 1, bytes);

    private static List<WriteSample> Writes(int count, string first, string last, double milliseconds = 0.005) =>
        [.. Enumerable.Repeat(new WriteSample(ByteString.CopyFromUtf8(first), KeyRange.Successor(ByteString.CopyFromUtf8(last)), TimeSpan.FromMilliseconds(milliseconds), 0), count)];
}
