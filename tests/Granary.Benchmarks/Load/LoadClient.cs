using Google.Protobuf;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Benchmarks.Load;

/// <summary>One client of a load: one request at a time, always the same message objects.</summary>
internal sealed class LoadClient
{
    private const int MixedOneOutOf = 5;
    private const int GetOneOutOf = 10;
    private const int PageOneOutOf = 50;
    private const int KeysPerPage = 500;
    private const int PagesPerList = 10;
    private const int KeysPerList = 10_000;
    private const int PutsPerTxn = 8;

    private readonly CallInvoker _calls;
    private readonly KV.KVClient _kv;
    private readonly Workload _workload;
    private readonly KeySpace _keys;
    private readonly LeasesOfKeys? _leases;
    private readonly Random _random;

    // The mod revision at which each key was last seen, shared by all clients: a stale one costs a client one read.
    private readonly long[] _revisions;
    private readonly PutRequest _put = new();
    private readonly RangeRequest _range = new();
    private readonly RangeRequest _list = new() { RangeEnd = ByteString.CopyFrom(0) };
    private readonly TxnRequest _update = new();
    private readonly Compare _compare = new() { Target = Compare.Types.CompareTarget.Mod, Result = Compare.Types.CompareResult.Equal };
    private readonly TxnRequest _puts = new();
    private int _pagesLeft;

    /// <param name="calls">The invoker for the client's calls.</param>
    /// <param name="workload">The workload to run.</param>
    /// <param name="keys">The keys to use.</param>
    /// <param name="number">The client's index among all clients.</param>
    /// <param name="revisions">The mod revision of each key, as far as the clients know.</param>
    /// <param name="leases">The leases that updated keys stay attached to; null for none.</param>
    public LoadClient(CallInvoker calls, Workload workload, KeySpace keys, int number, long[] revisions, LeasesOfKeys? leases)
    {
        (_calls, _kv, _workload, _keys, _revisions, _leases) = (calls, new KV.KVClient(calls), workload, keys, revisions, leases);
        _random = new Random(unchecked((keys.Seed * 1_000_003) + number));
        _update.Compare.Add(_compare);
        _update.Success.Add(new RequestOp { RequestPut = _put });
        _update.Failure.Add(new RequestOp { RequestRange = _range });
        _puts.Success.AddRange(Enumerable.Range(0, PutsPerTxn).Select(static _ => new RequestOp { RequestPut = new PutRequest() }));
    }

    /// <summary>How many updates have succeeded.</summary>
    public long Updates { get; private set; }

    /// <summary>Sends one request, and waits for its response.</summary>
    public Task Call(CancellationToken cancellationToken)
    {
        var index = _random.Next(_keys.Count);
        return _workload switch
        {
            Workload.Put => Put(index, cancellationToken),
            Workload.Mixed when IsOneOutOf(MixedOneOutOf) => Put(index, cancellationToken),
            Workload.Txn => Update(index, cancellationToken),
            Workload.TxnOfPuts => PutMany(index, cancellationToken),
            Workload.Page => List(KeysPerPage, cancellationToken),
            Workload.List => List(KeysPerList, cancellationToken),
            Workload.Kubernetes or Workload.ApiServer when _pagesLeft > 0 || IsOneOutOf(PageOneOutOf * PagesPerList) =>
                NextPage(cancellationToken),
            Workload.ApiServer or Workload.ApiServerWithoutPages when IsOneOutOf(GetOneOutOf) => Range(index, cancellationToken),
            Workload.Kubernetes or Workload.ApiServer or Workload.ApiServerWithoutPages => Update(index, cancellationToken),
            _ => Range(index, cancellationToken),
        };
    }

    private async Task Put(int index, CancellationToken cancellationToken)
    {
        _put.Key = _keys.Key(index);
        _put.Value = RandomValue();
        using var call = _kv.PutAsync(_put, cancellationToken: cancellationToken);
        await call.ResponseAsync;
    }

    private Task Range(int index, CancellationToken cancellationToken)
    {
        _range.Key = _keys.Key(index);
        return UnreadRange.Call(_calls, _range, cancellationToken);
    }

    private Task List(int limit, CancellationToken cancellationToken)
    {
        // Starts at a key that has enough keys after it to fill the limit.
        _list.Key = _keys.Key(_random.Next(Math.Max(1, _keys.Count - limit + 1)));
        _list.Limit = limit;
        return UnreadRange.Call(_calls, _list, cancellationToken);
    }

    // The first page of a list is read at the latest revision, and later pages at the revision of the first.
    private async Task NextPage(CancellationToken cancellationToken)
    {
        if (_pagesLeft == 0)
        {
            (_list.Key, _list.Revision, _list.Limit, _pagesLeft) = (_keys.Key(_random.Next(_keys.Count)), 0, KeysPerPage, PagesPerList);
        }

        // A list that fails, as after a compaction, is not continued.
        var left = Interlocked.Exchange(ref _pagesLeft, 0);
        using var call = _kv.RangeAsync(_list, cancellationToken: cancellationToken);
        var page = await call.ResponseAsync;
        _pagesLeft = page.More ? left - 1 : 0;
        _list.Revision = _list.Revision == 0 ? page.Header.Revision : _list.Revision;
        _list.Key = page.Kvs.Count == 0 ? _list.Key : ByteString.CopyFrom([.. page.Kvs[^1].Key.Span, 0]);
    }

    private async Task PutMany(int index, CancellationToken cancellationToken)
    {
        // Spreads the puts over the key space without duplicates, because a txn that puts a key twice is rejected.
        for (var i = 0; i < PutsPerTxn; i++)
        {
            var put = _puts.Success[i].RequestPut;
            put.Key = _keys.Key((index + (i * (_keys.Count / PutsPerTxn))) % _keys.Count);
            put.Value = RandomValue();
        }

        using var call = _kv.TxnAsync(_puts, cancellationToken: cancellationToken);
        await call.ResponseAsync;
    }

    private async Task Update(int index, CancellationToken cancellationToken)
    {
        _compare.Key = _put.Key = _range.Key = _keys.Key(index);
        _compare.ModRevision = Volatile.Read(ref _revisions[index]);
        _put.Value = _keys.NextValue(index, _random);
        _put.Lease = _leases?.Of(index) ?? 0;
        using var call = _kv.TxnAsync(_update, cancellationToken: cancellationToken);
        var response = await call.ResponseAsync;
        Updates += response.Succeeded ? 1 : 0;
        var seen = response.Succeeded
            ? response.Header.Revision
            : response.Responses[0].ResponseRange is { Kvs: [var pair, ..] } ? pair.ModRevision : 0;
        Volatile.Write(ref _revisions[index], seen);
    }

    private bool IsOneOutOf(int count) => _random.Next(count) == 0;

    private ByteString RandomValue() => _keys.Value(_random.Next(int.MaxValue));
}
