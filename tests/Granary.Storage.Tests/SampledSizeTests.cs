using Google.Protobuf;
using Granary.Model;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores.Rocks;
using static Granary.Storage.Tests.NumberedValues;

namespace Granary.Storage.Tests;

/// <summary>The size of a store of whose large values the scan has read only a quarter.</summary>
public sealed class SampledSizeTests : IDisposable
{
    private const int Keys = 1000;

    private readonly StorePlace _place = new(onDisk: true);
    private readonly RocksStore _store;
    private readonly Replica _replica;
    private readonly AppliedLog _log;
    private readonly long _exactBytes;

    public SampledSizeTests()
    {
        _store = new RocksStore(new RocksStoreOptions { Directory = _place.StoreDirectory, ValueCacheBytes = 1 << 20 });
        _store.UseBlobFiles();
        _replica = new Replica(_store);
        _log = new AppliedLog(_replica);
        Put(Keys);
        Put(Keys);
        _store.Flush();

        // These stay in the memtable.
        Put(100);
        _replica.Sizes.Scan(Cancellation);
        _exactBytes = _replica.Sizes.RetainedBytes!.Value;
        _store.Cache!.Resize(1 << 20);
        _replica.Sizes.ScanWithWeight(4, Cancellation);
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _replica.Dispose();
        _place.Dispose();
    }

    [Fact]
    public void A_part_of_the_values_gives_an_estimate()
    {
        // The standard error is 4 %.
        Assert.InRange(_replica.Sizes.RetainedBytes!.Value, 0.75 * _exactBytes, 1.25 * _exactBytes);
        Assert.InRange(_store.Cache!.ReloadedBytes, 1, _exactBytes / 4);
        Assert.False(_replica.Sizes.Live(ByteString.Empty).IsExact);
    }

    [Fact]
    public void No_error_remains_once_the_data_is_gone()
    {
        Put(300);
        for (var key = 0; key < Keys; key++)
        {
            _log.Write(new DeleteRangeRequest { Key = ByteString.CopyFrom(Key(key)) }, Cancellation);
        }

        _log.Apply(new CompactionRecord(_replica.State.Revision));

        Assert.Equal(0, _replica.Sizes.RetainedBytes);
        Assert.Equal(0, _replica.Sizes.LiveBytes);
    }

    [Fact]
    public void An_estimate_is_charged_as_its_lower_bound_and_requests_an_exact_scan_near_the_quota()
    {
        _replica.ChargedBytes(quotaBytes: 2 * _exactBytes);
        Assert.False(_replica.Sizes.ExactScanRequested.IsCompleted);

        Assert.InRange(_replica.ChargedBytes(quotaBytes: _exactBytes / 3), _exactBytes / 3, 0.75 * _exactBytes);
        Assert.True(_replica.Sizes.ExactScanRequested.IsCompleted);

        _replica.Sizes.Scan(Cancellation);
        Assert.InRange(_replica.ChargedBytes(quotaBytes: _exactBytes), 0.99 * _exactBytes, 1.01 * _exactBytes);
    }

    // The sizes lie on both sides of the limit for blob files.
    private void Put(int count)
    {
        for (var key = 0; key < count; key++)
        {
            var value = ByteString.CopyFrom(Value(key, 1800 + (3 * key)));
            _log.Write(new PutRequest { Key = ByteString.CopyFrom(Key(key)), Value = value }, Cancellation);
        }
    }
}
