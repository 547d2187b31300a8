namespace Granary.Protos.Tests;

/// <summary>
/// Compares our .proto files, which were written from a table, with descriptors that a third party compiled from etcd's own.
/// </summary>
public sealed class WireContractTests
{
    private static readonly SortedSet<string> Ours = WireContract.Of(typeof(RangeRequest).Assembly);
    private static readonly SortedSet<string> Theirs = WireContract.Of(typeof(Etcdserverpb.RangeRequest).Assembly);

    [Fact]
    public void Outside_its_own_package_Granary_adds_only_fields_that_etcd_may_ignore() => Assert.Equal(
        [
            "field etcdserverpb.RangeRequest.omit_count = 1000: plain Bool",
            "field etcdserverpb.TxnRequest.writes = 1000: plain Bytes",
            "field etcdserverpb.TxnResponse.outcomes = 1000: plain Bytes",
        ],
        Ours.Except(Theirs).Where(static line => !line.Contains(" granarypb.", StringComparison.Ordinal)));

    [Fact]
    public void Granary_has_every_definition_of_etcd() => Assert.Empty(Theirs.Except(Ours));

    [Fact]
    public void Both_sides_were_read_whole()
    {
        // Two empty sets would be equal too. The numbers are those of etcd 3.5: six services of etcdserverpb, Lock, Election.
        foreach (var side in new[] { Ours, Theirs })
        {
            Assert.Equal(8, side.Count(fact => fact.StartsWith("service ", StringComparison.Ordinal)));
            Assert.True(side.Count(fact => fact.StartsWith("message ", StringComparison.Ordinal)) > 100);
            Assert.Contains("field etcdserverpb.Compare.range_end = 64: plain Bytes", side);
            Assert.Contains("field etcdserverpb.Compare.value = 7: present-or-not Bytes in oneof target_union", side);
            Assert.Contains("rpc etcdserverpb.Watch.Watch(stream etcdserverpb.WatchRequest) returns (stream etcdserverpb.WatchResponse)", side);
        }
    }
}
