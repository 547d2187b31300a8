using System.Collections.Concurrent;
using Granary.Grains.KeyRanges;
using Granary.Grains.KeyRanges.Reads;
using Granary.Grains.Maintenance;
using Granary.Model;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Scans;
using Granary.Storage.Stores;
using Granary.TestSupport;

namespace Granary.Grains.Tests.KeyRanges;

/// <summary>The threads on which ranges are read.</summary>
public sealed class ColdRangeTests : IDisposable
{
    private readonly ColdStore _store = new();
    private readonly ScanSlots _slots = new(running: 1, maxWaiting: 1);
    private readonly RangeRequest _all = new() { Key = Bytes("k"), RangeEnd = Bytes("l") };
    private readonly Replica _replica;
    private readonly KeyRangeReaderGrain _reader;

    public ColdRangeTests()
    {
        _replica = new Replica(_store);
        new AppliedLog(_replica).Write(new PutRequest { Key = Bytes("key") }, Cancellation);
        _reader = new KeyRangeReaderGrain(_replica, _slots, NoMetrics.KeyRanges);
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _slots.Dispose();
        _replica.Dispose();
    }

    [Fact]
    public async Task A_short_cached_range_completes_in_the_turn()
    {
        var reading = _reader.Range(_all, Caller.Server, null, Cancellation);

        Assert.True(reading.IsCompleted);
        Assert.Single((await reading)!.Kvs);
    }

    [Fact]
    public async Task A_short_cold_range_is_read_on_a_scan_thread_without_waiting_for_long_scans()
    {
        _store.IsCold = true;
        using var longScan = await _slots.Take(Cancellation);

        Assert.Single((await _reader.Range(_all, Caller.Server, null, Cancellation))!.Kvs);
        Assert.Single((await _reader.ReadChunk(_all, Caller.Server, _all.Key, 10, Cancellation)).Part.Kvs);

        Assert.Equal([ReadMode.Scan, ReadMode.Scan], _store.DiskScans);
        Assert.Equal(1, _replica.OpenViewCount);
    }

    [Fact]
    public async Task Long_scans_and_hashes_run_on_scan_threads()
    {
        _store.IsCold = true;
        using var maintenance = new ReplicaMaintenance(_replica);

        await _reader.Txn(new TxnRequest { Success = { new RequestOp { RequestRange = _all } } }, Caller.Server, null, Cancellation);
        await maintenance.Hash(0, Cancellation);

        Assert.Equal([ReadMode.Scan, ReadMode.Bulk], _store.DiskScans);
    }

    private sealed class ColdStore : DelegatingStore
    {
        public bool IsCold { get; set; }

        public ConcurrentQueue<ReadMode> DiskScans { get; } = new();

        public override IStoreSnapshot Snapshot() => new ColdSnapshot(base.Snapshot(), this);
    }

    private sealed class ColdSnapshot(IStoreSnapshot snapshot, ColdStore store) : DelegatingStore.DelegatingSnapshot(snapshot)
    {
        public override IStoreCursor Scan(Family family, ReadOnlySpan<byte> start, byte[]? end)
        {
            if (store.IsCold)
            {
                store.DiskScans.Enqueue(ReadScope.Mode == ReadMode.CachedOnly ? throw new ColdReadException() : ReadScope.Mode);
            }

            return base.Scan(family, start, end);
        }
    }
}
