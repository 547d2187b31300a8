using System.Diagnostics.Metrics;
using Google.Protobuf;
using Granary.Grains.Hosting;
using Granary.Grains.Placement;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Orleans.Concurrency;
using Orleans.GrainDirectory;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// Coordinates writes that span several ranges: it latches the ranges in key order, evaluates the write on a state that they cannot change,
/// commits it at one revision and releases them. It also handles compaction, which affects all ranges.
/// </summary>
[Reentrant, LeaderPlacement, GrainDirectory(HomeDirectory.OfTerms)]
internal sealed class KeyspaceGrain(
    Replica replica, ICommitLog log, LatchTable latches, ForwardedCalls forwarded, CompactionWorker compaction, KeyRangeOptions options, KeyRangeMetrics metrics)
    : Grain, IKeyspaceGrain
{
    private const int MaxConflicts = 100;

    public async ValueTask<DeleteRangeResponse?> DeleteRange(DeleteRangeRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken) =>
        (DeleteRangeResponse?)await Coordinate(request, caller, view => RangesTouched.By(request, view.State.Ranges!), cancellationToken, reservation: reservation);

    public async ValueTask<TxnResponse?> Txn(TxnRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken) =>
        (TxnResponse?)await Coordinate(request, caller, view => RangesTouched.By(request, view.State.Ranges!), cancellationToken, metrics.Txns, reservation);

    public async ValueTask<LeaseRevokeResponse> Revoke(LeaseRevokeRequest request, Caller caller, CancellationToken cancellationToken) =>
        (LeaseRevokeResponse)(await Coordinate(request, caller, view => RangesOf(request.ID, view), cancellationToken))!;

    public async ValueTask<CompactionResponse> Compact(CompactionRequest request, Caller caller, CancellationToken cancellationToken)
    {
        await log.ConfirmLeadership(cancellationToken);
        forwarded.RejectDuplicate();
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
        await log.SetAlarm(new AlarmRecord(alarm.MemberID, alarm.Alarm, isUp), caller);
        return replica.State.AppliedIndex;
    }

    public async ValueTask<long> ChangeAuth(AuthRequest request, ByteString hash, Caller caller, CancellationToken cancellationToken)
    {
        await log.ConfirmLeadership(cancellationToken);
        forwarded.RejectDuplicate();
        var message = request.Message;
        await log.ChangeAuth(auth => AuthRules.Evaluate(auth, caller, message, hash));
        return replica.State.AppliedIndex;
    }

    /// <summary>Executes a write. Returns null, and writes nothing, if the budget has no memory for its response.</summary>
    private async Task<IMessage?> Coordinate(
        IMessage request, Caller caller, Func<ReplicaView, IReadOnlyList<RangeId>> touched, CancellationToken cancellationToken, Counter<long>? completed = null, ResponseReservation? reservation = null)
    {
        var term = KeyRangeGrainKey.Term(this.GetPrimaryKeyString());
        await log.Admit(request, cancellationToken);
        forwarded.RejectDuplicate();
        using var write = new PendingWrite(request, caller, 0, this.GetGrainId(), metrics, cancellationToken, reservation);
        using var span = write.Span;
        for (var conflicts = 0; conflicts < MaxConflicts; conflicts++)
        {
            cancellationToken.ThrowIfCancellationRequested();

            // A large deletion is evaluated while the ranges keep running, and must still be valid once they are latched.
            using var large = write.IsLarge && write.Attempts++ < LargeDeletion.MaxAttempts ? new LargeDeletion(write, replica.View(), options.MaxBatchChanges) : null;
            if (large is not null)
            {
                await large.Evaluate();
            }

            var latch = latches.Open(options.LatchLifetime);
            var held = new List<IKeyRangeGrain>();
            try
            {
                IReadOnlyList<RangeId> ranges;
                using (var now = replica.View())
                {
                    ranges = touched(now);
                }

                foreach (var range in ranges)
                {
                    var grain = GrainFactory.GetGrain<IKeyRangeGrain>(KeyRangeGrainKey.Of(term, range));
                    held.Add(grain);
                    await grain.Latch(latch, cancellationToken);
                }

                write.TryTake();
                cancellationToken.ThrowIfCancellationRequested();

                // A lease may have gained keys in other ranges while these were being latched, so check again on the state used for the evaluation.
                using var current = large is null ? replica.View() : null;
                var evaluated = current ?? large!.View;
                if (touched(evaluated).All(ranges.Contains) && await (large is null ? TryCommit(write, evaluated, term, latch) : TryCommit(large, term, latch)))
                {
                    write.Respond();
                    var response = await write.Completion;
                    completed?.Add(1);
                    return response;
                }
            }
            catch (BudgetExhaustedException)
            {
                return null;
            }
            finally
            {
                foreach (var grain in held)
                {
                    await grain.Release(latch);
                }

                latches.Close(latch);
            }

            metrics.Conflicts.Add(1);
        }

        throw new EtcdException(EtcdError.Timeout);
    }

    private static IReadOnlyList<RangeId> RangesOf(long lease, ReplicaView view)
    {
        var ranges = view.State.Ranges!;
        return [.. Enumerable.Range(0, ranges.Count).Where(position => view.HasAttached(lease, ranges.KeysAt(position))).Select(ranges.IdAt)];
    }

    private async Task<bool> TryCommit(PendingWrite write, ReplicaView view, long term, Guid latch)
    {
        var evaluation = new BatchEvaluation(view, evaluatesLarge: write.IsLarge, options.MaxBatchChanges);
        return write.TryEvaluate(evaluation) && await TryCommit(write, evaluation, view, term, latch);
    }

    private async Task<bool> TryCommit(LargeDeletion large, long term, Guid latch)
    {
        using (var now = replica.View())
        {
            large.CheckOverlap(now);
        }

        return !large.IsOutdated && await TryCommit(large.Write, large.Evaluation, large.View, term, latch);
    }

    private async Task<bool> TryCommit(PendingWrite write, BatchEvaluation evaluation, ReplicaView view, long term, Guid latch)
    {
        try
        {
            return evaluation.IsIdle
                || await log.Append(new CommitBatch(
                    evaluation,
                    view.State.AppliedIndex,
                    term,
                    view.State.Ranges!.Version,
                    () => latches.TryCommit(latch),
                    write.Trace == default ? [] : [write.Trace])) == AppendOutcome.Committed;
        }
        catch (Exception exception)
        {
            write.Span?.Fail(exception);
            throw;
        }
    }
}
