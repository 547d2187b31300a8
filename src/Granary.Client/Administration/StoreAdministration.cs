using Google.Protobuf;
using Granary.Client.Connections;
using Granary.Protos;
using Granary.Protos.Admin;
using Grpc.Core;

namespace Granary.Client;

/// <summary>Implements the administration of named stores on top of the client's calls.</summary>
internal sealed class StoreAdministration(ICalls calls, TimeProvider time) : IStoreAdministration
{
    /// <summary>The pause between two listings, each of which asks all members.</summary>
    public static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    // Every server accepts this size.
    private const int ChunkBytes = 500 << 10;

    // The cluster version from which a recovery can bump the revision.
    private const int BumpVersion = 5;

    // A restore takes as long as the snapshot needs. Keep-alive pings detect a server that has failed.
    private static readonly TimeSpan RestoreTimeout = TimeSpan.FromDays(1);

    public static bool IsReady(StoreStatus store) => store.Leader.Length > 0
        && store.State is StoreStatus.Types.State.Ready or StoreStatus.Types.State.Moving or StoreStatus.Types.State.Degraded;

    public static bool IsMoving(StoreStatus store) =>
        store.Replicas.Any(static replica => replica.Phase != StoreReplica.Types.Phase.Serving);

    public Task CreateAsync(StoreCreateRequest request, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(request);
        return calls.Invoke(request.DryRun ? StoreMethods.Check : StoreMethods.Create, request, cancellationToken);
    }

    public async Task CreateFromSnapshotAsync(
        StoreCreateRequest request, Stream snapshot, IProgress<long>? progress, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(request);
        ArgumentNullException.ThrowIfNull(snapshot);
        using var member = new Affinity();
        var create = new StoreCreateRequest(request) { UploadId = (ulong)Random.Shared.NextInt64(1, long.MaxValue) };
        var check = new StoreCreateRequest(create) { DryRun = true };
        await calls.InvokePinned(StoreMethods.Check, check, member, timeout: null, cancellationToken).ConfigureAwait(false);
        if (request.DryRun)
        {
            return;
        }

        var buffer = new byte[ChunkBytes];
        var sent = 0L;
        int count;
        do
        {
            count = await snapshot.ReadAtLeastAsync(buffer, ChunkBytes, throwOnEndOfStream: false, cancellationToken).ConfigureAwait(false);
            var chunk = new StoreUploadRequest { UploadId = create.UploadId, Offset = sent, Data = ByteString.CopyFrom(buffer, 0, count) };
            await calls.InvokePinned(StoreMethods.Upload, chunk, member, timeout: null, cancellationToken).ConfigureAwait(false);
            sent += count;
            progress?.Report(sent);
        }
        while (count == ChunkBytes);

        await calls.InvokePinned(StoreMethods.Create, create, member, RestoreTimeout, cancellationToken).ConfigureAwait(false);
    }

    public Task<StoreStatus> WaitUntilReadyAsync(string name, CancellationToken cancellationToken) =>
        Wait(name, IsReady, cancellationToken);

    public Task<StoreStatus> WaitForMovesAsync(string name, CancellationToken cancellationToken) =>
        Wait(name, static store => IsReady(store) && !IsMoving(store), cancellationToken);

    public Task<StoreListResponse> ListAsync(string? name, bool includeDeleted, CancellationToken cancellationToken) =>
        calls.Invoke(StoreMethods.List, new StoreListRequest { Name = name ?? "", IncludeDeleted = includeDeleted }, cancellationToken);

    /// <summary>Lists at a member that has caught up. During an election, a plain listing may lack the change that is awaited.</summary>
    public async Task<StoreListResponse> ListCurrent(string? name, CancellationToken cancellationToken)
    {
        using var member = new Affinity();
        var barrier = new MemberListRequest { Linearizable = true };
        await calls.InvokePinned(UnaryMethods.MemberList, barrier, member, timeout: null, cancellationToken).ConfigureAwait(false);
        var request = new StoreListRequest { Name = name ?? "" };
        return await calls.InvokePinned(StoreMethods.List, request, member, timeout: null, cancellationToken).ConfigureAwait(false);
    }

    public async Task<StoreStatus> SetAsync(string name, StoreSettings settings, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(settings);
        var request = new StoreSetRequest { Name = name, Settings = settings };
        return (await calls.Invoke(StoreMethods.Set, request, cancellationToken).ConfigureAwait(false)).Store;
    }

    public async Task<DateTimeOffset?> DeleteAsync(string name, bool purge, ulong id, CancellationToken cancellationToken)
    {
        var request = new StoreDeleteRequest { Name = name, Purge = purge, Id = id };
        var response = await calls.Invoke(StoreMethods.Delete, request, cancellationToken).ConfigureAwait(false);
        return response.PurgeTime == 0 ? null : DateTimeOffset.FromUnixTimeSeconds(response.PurgeTime);
    }

    public Task UndeleteAsync(string name, CancellationToken cancellationToken) =>
        calls.Invoke(StoreMethods.Undelete, new StoreUndeleteRequest { Name = name }, cancellationToken);

    public Task<IReadOnlyList<PlannedMove>> MoveAsync(
        string name, string fromMember, string toMember, CancellationToken cancellationToken) =>
        Plan(StoreMethods.Move, new StoreMoveRequest { Name = name, From = fromMember, To = toMember }, cancellationToken);

    public Task<IReadOnlyList<PlannedMove>> DrainAsync(string member, bool reduce, CancellationToken cancellationToken) =>
        Plan(StoreMethods.Drain, new StoreDrainRequest { Member = member, Reduce = reduce }, cancellationToken);

    public Task UndoDrainAsync(string member, CancellationToken cancellationToken) =>
        calls.Invoke(StoreMethods.Drain, new StoreDrainRequest { Member = member, Undo = true }, cancellationToken);

    public Task<IReadOnlyList<PlannedMove>> RebalanceAsync(bool dryRun, CancellationToken cancellationToken) =>
        Plan(StoreMethods.Rebalance, new StoreRebalanceRequest { DryRun = dryRun }, cancellationToken);

    public async Task RecoverAsync(string name, string member, ulong bumpRevision, CancellationToken cancellationToken)
    {
        // A member of an earlier release would recover without the bump.
        if (bumpRevision > 0
            && (await ListAsync(name, includeDeleted: false, cancellationToken).ConfigureAwait(false)).ClusterVersion < BumpVersion)
        {
            throw new GranaryException(
                $"granary: a bump needs cluster version {BumpVersion}: save a snapshot of the store, and create it again with the bump",
                StatusCode.FailedPrecondition,
                mayHaveHappened: false);
        }

        var request = new StoreRecoverRequest { Name = name, Member = member, BumpRevision = bumpRevision };
        await calls.Invoke(StoreMethods.Recover, request, cancellationToken).ConfigureAwait(false);
    }

    private async Task<IReadOnlyList<PlannedMove>> Plan<TRequest>(
        UnaryMethod<TRequest, StoreMoveResponse> method, TRequest request, CancellationToken cancellationToken)
        where TRequest : IMessage => (await calls.Invoke(method, request, cancellationToken).ConfigureAwait(false)).Moves;

    private async Task<StoreStatus> Wait(string name, Func<StoreStatus, bool> holds, CancellationToken cancellationToken)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        while (true)
        {
            try
            {
                var store = (await ListCurrent(name, cancellationToken).ConfigureAwait(false)).Stores.FirstOrDefault()
                    ?? throw new GranaryException($"granary: there is no store \"{name}\"", StatusCode.NotFound, mayHaveHappened: false);
                if (holds(store))
                {
                    return store;
                }
            }
            catch (GranaryException exception) when (exception.IsTransient)
            {
                // The members continue the change when they are back.
            }

            await Task.Delay(PollInterval, time, cancellationToken).ConfigureAwait(false);
        }
    }
}
