using System.Collections.Concurrent;
using System.Diagnostics;
using Google.Protobuf;
using Granary.Grains.KeyRanges;
using Granary.Grains.Leases;
using Granary.Grains.Tracing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Orleans.Runtime;

namespace Granary.Api.Routing;

/// <summary>
/// Routes a request to its grain by the range map and the lease slots. Reader grains are local to this silo; the others belong to the leader's term. It also
/// counts requests by key range.
/// </summary>
internal sealed class GrainRouter(IGrainFactory grains, RangeWriters writers, KeyReads keys, Replica replica, IClusterMembershipService membership, ILocalSiloDetails silo)
{
    private const string RangeTag = "granary.range";

    // Kept outside the routes, which are replaced with each term.
    private readonly ConcurrentDictionary<RangeId, RangeLoad> _loads = new();
    private volatile Route? _route;

    public RangeMap Map => replica.State.Ranges!;

    /// <summary>Reads on this silo.</summary>
    /// <param name="key">The first key that is read.</param>
    /// <param name="reservation">The reservation for a response that may be large. If the budget is exhausted, the read is retried once memory is available.</param>
    /// <param name="read">Performs the read; returns null if there is no memory for the response.</param>
    /// <param name="cancellationToken">The call's cancellation token.</param>
    /// <exception cref="EtcdException">This silo is stopping, or the other silos have declared it dead.</exception>
    public async ValueTask<T> Read<T>(ByteString key, ResponseReservation? reservation, Func<IKeyRangeReaderGrain, ValueTask<T?>> read, CancellationToken cancellationToken)
        where T : class
    {
        var reader = Reader(key);
        var response = await read(reader);
        if (response is null)
        {
            await reservation!.Take(cancellationToken);
            response = (await read(reader))!;
        }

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

    /// <inheritdoc cref="IKeyRangeReaderGrain.ReadChunk"/>
    public ValueTask<RangeChunk> ReadChunk(RangeRequest request, Caller caller, ByteString from, int maxKeyValues, CancellationToken cancellationToken) =>
        Read<RangeChunk>(from, null, async reader => await reader.ReadChunk(request, caller, from, maxKeyValues, cancellationToken), cancellationToken);

    public IRangeWriter Writer(Leader leader, ByteString key)
    {
        var route = Of(leader);
        var position = route.Map.Find(key);
        route.Loads[position].CountWrite();
        Tag(route.Map.IdAt(position));
        return route.Writers(leader)[position];
    }

    /// <summary>The one range that a request needs, or null when it needs the coordinator.</summary>
    /// <param name="leader">The leader that owns the range.</param>
    /// <param name="touched">The ranges that the request touches, in key order.</param>
    public IRangeWriter? SoleWriter(Leader leader, IReadOnlyList<RangeId> touched)
    {
        var route = Of(leader);
        IRangeWriter? last = null;
        var found = 0;
        for (var i = 0; i < route.Map.Count && found < touched.Count; i++)
        {
            if (route.Map.IdAt(i) == touched[found])
            {
                route.Loads[i].CountWrite();
                last = route.Writers(leader)[i];
                found++;
            }
        }

        if (GrainTrace.IsSampled)
        {
            Activity.Current!.SetTag(RangeTag, string.Join(',', touched));
        }

        return touched.Count == 1 ? last : null;
    }

    /// <summary>The request counts of a range since start-up.</summary>
    public RangeLoad Load(RangeId id) => _loads.GetOrAdd(id, static _ => new RangeLoad());

    /// <summary>The grain that tracks the expiry of a lease.</summary>
    public ILeaseGrain Lease(Leader leader, long id) => Of(leader).LeaseSlots[LeaseGrainKey.SlotOf(id)];

    /// <summary>All lease grains, by slot.</summary>
    public IReadOnlyList<ILeaseGrain> LeaseSlots(Leader leader) => Of(leader).LeaseSlots;

    public IKeyspaceGrain Keyspace(Leader leader) => Of(leader).Keyspace;

    private static void Tag(RangeId range)
    {
        if (GrainTrace.IsSampled && Activity.Current!.GetTagItem(RangeTag) is null)
        {
            Activity.Current.SetTag(RangeTag, range.ToString());
        }
    }

    // A silo that has been declared dead must not serve reads: Orleans forwards its local calls to other silos, which may be lagging.
    private void ThrowIfDeclaredDead()
    {
        var known = membership.CurrentSnapshot;
        EtcdException.ThrowIf(known.Members.Count > 1 && known.GetSiloStatus(silo.SiloAddress).IsTerminating() ? EtcdError.Stopped : null);
    }

    /// <summary>Counts a read of the range that a key is in, and returns its grain.</summary>
    private IKeyRangeReaderGrain Reader(ByteString key)
    {
        var route = Of(_route?.Term ?? replica.State.Term);
        var position = route.Map.Find(key);
        route.Loads[position].CountRead();
        Tag(route.Map.IdAt(position));
        return route.Readers[position];
    }

    private Route Of(Leader leader) => Of(leader.Term);

    private Route Of(long term)
    {
        var map = replica.State.Ranges!;
        var route = _route;
        return route is not null && route.Term == term && ReferenceEquals(route.Map, map)
            ? route
            : _route = new Route(grains, writers, term, map, [.. Enumerable.Range(0, map.Count).Select(i => Load(map.IdAt(i)))]);
    }

    private sealed class Route(IGrainFactory grains, RangeWriters writers, long term, RangeMap map, RangeLoad[] loads)
    {
        public long Term => term;

        public RangeMap Map => map;

        public RangeLoad[] Loads => loads;

        private readonly IRangeWriter[] _own = [.. Enumerable.Range(0, map.Count).Select(i => writers.Of(KeyRangeGrainKey.Of(term, map.IdAt(i))))];

        private readonly IRangeWriter[] _grains =
            [.. Enumerable.Range(0, map.Count).Select(i => grains.GetGrain<IKeyRangeGrain>(KeyRangeGrainKey.Of(term, map.IdAt(i))))];

        public IRangeWriter[] Writers(Leader leader) => leader.IsOwn ? _own : _grains;

        public IKeyRangeReaderGrain[] Readers { get; } =
            [.. Enumerable.Range(0, map.Count).Select(i => grains.GetGrain<IKeyRangeReaderGrain>(map.IdAt(i).Value))];

        public ILeaseGrain[] LeaseSlots { get; } =
            [.. Enumerable.Range(0, LeaseGrainKey.Slots).Select(slot => grains.GetGrain<ILeaseGrain>(LeaseGrainKey.Of(term, slot)))];

        public IKeyspaceGrain Keyspace { get; } = grains.GetGrain<IKeyspaceGrain>(KeyRangeGrainKey.OfKeyspace(term));
    }
}
