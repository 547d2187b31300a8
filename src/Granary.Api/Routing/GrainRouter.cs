using System.Diagnostics;
using Google.Protobuf;
using Granary.Grains.KeyRanges;
using Granary.Grains.KeyRanges.CrossRange;
using Granary.Grains.KeyRanges.Reads;
using Granary.Grains.Leases;
using Granary.Grains.Placement;
using Granary.Grains.Tracing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Orleans.Runtime;

namespace Granary.Api.Routing;

/// <summary>
/// Routes a request to its grain by the range map and the lease slots. Reader grains are local to this silo; the others belong to the leader's term. The
/// map may be out of date: a range that has been split or merged passes its writes on.
/// </summary>
internal sealed class GrainRouter(
    StoreGrainFactory grains, RangeWriters writers, KeyReads keys, Replica replica, IClusterMembershipService membership,
    ILocalSiloDetails silo)
{
    private const string RangeTag = "granary.range";

    private volatile Route? _route;

    /// <summary>Reads on this silo.</summary>
    /// <param name="key">The first key that is read.</param>
    /// <param name="read">Performs the read.</param>
    /// <exception cref="EtcdException">The other silos have declared this one dead.</exception>
    public async ValueTask<T> Read<T>(ByteString key, Func<IKeyRangeReaderGrain, ValueTask<T>> read)
    {
        var response = await read(Reader(key));
        ThrowIfDeclaredDead();
        return response;
    }

    /// <summary>Reads one key on this silo.</summary>
    /// <inheritdoc cref="KeyReads.Range"/>
    public RangeResponse ReadKey(RangeRequest request, Caller caller, CancellationToken cancellationToken)
    {
        _ = Reader(request.Key);
        var response = keys.Range(request, caller, cancellationToken);
        ThrowIfDeclaredDead();
        return response;
    }

    /// <inheritdoc cref="KeyReads.TrySmallTxn"/>
    public TxnResponse? TryReadSmallTxn(TxnRequest request, Caller caller)
    {
        _ = Reader(TxnShape.FirstKey(request));
        var response = keys.TrySmallTxn(request, caller);
        ThrowIfDeclaredDead();
        return response;
    }

    /// <inheritdoc cref="IKeyRangeReaderGrain.ReadChunk"/>
    public ValueTask<RangeChunk> ReadChunk(RangeRequest request, Caller caller, ByteString from, int maxKeyValues, CancellationToken cancellationToken) =>
        Read(from, reader => reader.ReadChunk(request, caller, from, maxKeyValues, cancellationToken));

    public IRangeWriter Writer(Leader leader, ByteString key)
    {
        var route = Of(leader);
        var position = route.Map.Find(key);
        Tag(route.Map, position);
        return route.Writer(leader, position);
    }

    /// <summary>The writer of the one range that a request needs, or null if it needs the keyspace grain.</summary>
    public IRangeWriter? SoleWriter(Leader leader, IMessage request)
    {
        var route = Of(leader);
        var (first, last) = RangesTouched.Bounds(request, route.Map);
        Tag(route.Map, first, first == last ? null : request);
        return first == last ? route.Writer(leader, first) : null;
    }

    /// <summary>The ID of the grain that owns a range's writes in the current term.</summary>
    public string GrainOf(RangeId range) => grains.GetGrain<IKeyRangeGrain>(KeyRangeGrainKey.Of(replica.State.Term, range)).GetGrainId().ToString();

    /// <summary>The grain that tracks the expiry of a lease.</summary>
    public ILeaseGrain Lease(Leader leader, long id) => Of(leader).LeaseSlots[LeaseGrainKey.SlotOf(id)];

    /// <summary>All lease grains, by slot.</summary>
    public IReadOnlyList<ILeaseGrain> LeaseSlots(Leader leader) => Of(leader).LeaseSlots;

    public IKeyspaceGrain Keyspace(Leader leader) => Of(leader).Keyspace;

    /// <summary>Tags the call's span with the first range that the call uses, or with all ranges of a request across several.</summary>
    private static void Tag(RangeMap map, int position, IMessage? across = null)
    {
        if (GrainTrace.IsSampled && Activity.Current!.GetTagItem(RangeTag) is null)
        {
            HashSet<int> positions = [position];
            if (across is not null)
            {
                RangesTouched.Add(across, map, positions);
            }

            Activity.Current.SetTag(RangeTag, string.Join(',', positions.Order().Select(map.IdAt)));
        }
    }

    // A silo that has been declared dead must not serve reads: Orleans forwards its local calls to other silos, which may be lagging.
    private void ThrowIfDeclaredDead()
    {
        var known = membership.CurrentSnapshot;
        var isDead = known.Members.Count > 1 && known.GetSiloStatus(silo.SiloAddress) == SiloStatus.Dead;
        EtcdException.ThrowIf(isDead ? EtcdError.Stopped : null);
    }

    private IKeyRangeReaderGrain Reader(ByteString key)
    {
        var route = Of(_route?.Term ?? replica.State.Term);
        var position = route.Map.Find(key);
        Tag(route.Map, position);
        return route.Reader(position);
    }

    private Route Of(Leader leader) => Of(leader.Term);

    private Route Of(long term)
    {
        var map = replica.State.Ranges!;
        var route = _route;
        if (route is null || route.Term != term || !ReferenceEquals(route.Map, map))
        {
            route = new Route(grains, writers, term, map);
            _route = route;
        }

        return route;
    }

    // A range's references are created on first use, so that idle ranges cost nothing.
    private sealed class Route(StoreGrainFactory grains, RangeWriters writers, long term, RangeMap map)
    {
        private readonly IRangeWriter?[] _own = new IRangeWriter?[map.Count];
        private readonly IRangeWriter?[] _remote = new IRangeWriter?[map.Count];
        private readonly IKeyRangeReaderGrain?[] _readers = new IKeyRangeReaderGrain?[map.Count];

        public long Term => term;

        public RangeMap Map => map;

        public ILeaseGrain[] LeaseSlots => field ??= [.. Enumerable.Range(0, LeaseGrainKey.Slots).Select(slot => grains.GetGrain<ILeaseGrain>(LeaseGrainKey.Of(term, slot)))];

        public IKeyspaceGrain Keyspace { get; } = grains.GetGrain<IKeyspaceGrain>(KeyRangeGrainKey.OfKeyspace(term));

        public IRangeWriter Writer(Leader leader, int position) => leader.IsLocal
            ? _own[position] ??= writers.Of(KeyRangeGrainKey.Of(term, map.IdAt(position)))
            : _remote[position] ??= grains.GetGrain<IKeyRangeGrain>(KeyRangeGrainKey.Of(term, map.IdAt(position)));

        // A reader has no state, so it is keyed by position and outlives splits and merges.
        public IKeyRangeReaderGrain Reader(int position) => _readers[position] ??= grains.GetGrain<IKeyRangeReaderGrain>(position + 1);
    }
}
