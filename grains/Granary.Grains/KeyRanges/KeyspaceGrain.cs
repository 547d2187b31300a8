using Google.Protobuf;
using Granary.Grains.KeyRanges.Batches;
using Granary.Grains.KeyRanges.CrossRange;
using Granary.Grains.Placement;
using Granary.Grains.Stores;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Protos.Admin;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Orleans.Concurrency;
using Orleans.GrainDirectory;

namespace Granary.Grains.KeyRanges;

/// <summary>Serves what no single range owns: writes across ranges, splits and merges, compaction, alarms, limits, users and roles.</summary>
[Reentrant, LeaderPlacement, GrainDirectory(KeyedGrainDirectory.OfTerms)]
internal sealed class KeyspaceGrain(
    Replica replica, ICommitLog log, LatchTable latches, ForwardedWrites forwarded, CompactionWorker compaction, KeyRangeOptions options,
    KeyRangeMetrics metrics, StoreGrainFactory grains)
    : Grain, IKeyspaceGrain
{
    private long Term => KeyRangeGrainKey.Term(StoreGrainKey.WithoutStore(this.GetGrainId()));

    private CrossRangeWrites Writes => field ??= new CrossRangeWrites(this.GetGrainId(), replica, log, NewLatch, options, metrics);

    public async ValueTask<PutResponse> Put(PutRequest request, Caller caller, CancellationToken cancellationToken) =>
        (PutResponse)await Write(request, caller, null, cancellationToken);

    public async ValueTask<DeleteRangeResponse> DeleteRange(
        DeleteRangeRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken) =>
        (DeleteRangeResponse)await Write(request, caller, reservation, cancellationToken);

    public async ValueTask<TxnResponse> Txn(
        TxnRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken)
    {
        var response = (TxnResponse)await Write(request, caller, reservation, cancellationToken);
        metrics.Txns.Add(1);
        return response;
    }

    public async ValueTask<LeaseGrantResponse> Grant(LeaseGrantRequest request, Caller caller, CancellationToken cancellationToken) =>
        (LeaseGrantResponse)await Write(request, caller, null, cancellationToken);

    public async ValueTask<LeaseRevokeResponse> Revoke(LeaseRevokeRequest request, Caller caller, CancellationToken cancellationToken) =>
        (LeaseRevokeResponse)await Write(request, caller, null, cancellationToken);

    public async ValueTask<CompactionResponse> Compact(CompactionRequest request, Caller caller, CancellationToken cancellationToken)
    {
        forwarded.RejectDuplicate();
        await log.ConfirmLeadership(cancellationToken);
        var state = replica.State;
        EtcdException.ThrowIf(AccessRules.CheckAdmin(state.Auth, caller) ?? (state.HasAlarm(AlarmType.Corrupt) ? EtcdError.Corrupt : null));

        try
        {
            await log.Compact(request.Revision, caller);
            compaction.Wake();
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.Compacted && request.Physical)
        {
            await compaction.Finished(cancellationToken);
            throw;
        }

        if (request.Physical)
        {
            await compaction.Finished(cancellationToken);
        }

        return new CompactionResponse { Header = new ResponseHeader { Revision = replica.State.Revision } };
    }

    public async ValueTask<long> SetAlarm(AlarmMember alarm, bool isUp, Caller caller)
    {
        forwarded.RejectDuplicate();
        await log.Administer(new AlarmRecord(alarm.MemberID, alarm.Alarm, isUp), caller);
        return replica.State.AppliedIndex;
    }

    public async ValueTask<long> ChangeAuth(AuthRequest request, ByteString hash, Caller caller, CancellationToken cancellationToken)
    {
        forwarded.RejectDuplicate();
        await log.ConfirmLeadership(cancellationToken);
        var message = request.Message;
        await log.ChangeAuth(auth => AuthRules.Evaluate(auth, caller, message, hash), caller.Origin);
        return replica.State.AppliedIndex;
    }

    public async ValueTask<long> ChangeLimit(Limit limit, Caller caller, CancellationToken cancellationToken)
    {
        forwarded.RejectDuplicate();
        await log.ConfirmLeadership(cancellationToken);
        await log.Administer(new LimitRecord(limit), caller);
        return replica.State.AppliedIndex;
    }

    public async ValueTask<long> BumpRevision(long revision, Caller caller, CancellationToken cancellationToken)
    {
        forwarded.RejectDuplicate();
        await log.ConfirmLeadership(cancellationToken);
        if (replica.State.Revision < revision)
        {
            await log.Administer(new RevisionBumpRecord(revision), caller);
            compaction.Wake();
        }

        return replica.State.AppliedIndex;
    }

    public async ValueTask<long> ChangeRanges(
        ByteString key, bool isSplit, bool isAutomatic, Caller caller, CancellationToken cancellationToken)
    {
        forwarded.RejectDuplicate();
        await log.ConfirmLeadership(cancellationToken);
        var change = new RangeChange(key, isSplit, isAutomatic);
        var retired = await Writes.Queue.RunAlone(view => view.State.Ranges!.PositionsOf(change), async ranges =>
        {
            // The ranges need no pause, because the sequencer rejects any batch of theirs that follows this record.
            cancellationToken.ThrowIfCancellationRequested();
            await log.Administer(new RangeChangeRecord(change), caller);
            return replica.State.Ranges!.Contains(ranges) ? [] : ranges;
        });

        (isSplit ? metrics.Splits : metrics.Merges).Add(retired.Length == 0 ? 0 : 1);

        // An idle grain would not notice its retirement. If the call fails, the silo is stopping, and the change is still committed.
        var woken = retired.Select(range => grains.GetGrain<IKeyRangeGrain>(KeyRangeGrainKey.Of(Term, range)).Wake().AsTask());
        await Task.WhenAll(woken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        return replica.State.AppliedIndex;
    }

    public async ValueTask<long> Fence(Caller caller)
    {
        await log.Fence(caller.Origin ?? throw new ArgumentException("A fence needs an origin.", nameof(caller)));
        return replica.State.AppliedIndex;
    }

    private async Task<IMessage> Write(
        IMessage request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken)
    {
        forwarded.RejectDuplicate();
        await log.Admit(request, cancellationToken);
        return await Writes.Execute(request, caller, reservation, cancellationToken);
    }

    private RangeLatch NewLatch() => new(Term, grains, latches, options.LatchLifetime);
}
