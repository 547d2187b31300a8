using Granary.Client;
using Granary.Platform;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>Makes each index of a silo complete, and keeps its record current.</summary>
/// <remarks>
/// <list type="number">
/// <item>Every state whose mod revision is at most that of the index's record has its entries.</item>
/// <item>A silo knows a revision since which all writers have maintained the index (<see cref="DeclaringSilos"/>).</item>
/// <item>So the index is complete for that silo if the record has reached that revision. Each query checks that.</item>
/// <item>A silo for which it is complete advances the record. That is enough for a silo that joins, and shortens the next pass.</item>
/// <item>Otherwise an <see cref="IndexPass"/> indexes the states that are newer than the record, whichever silo has written them.</item>
/// </list>
/// </remarks>
internal sealed partial class IndexMaintenance(
    IEnumerable<StateIndex> indexes, IGranaryClient client, IndexKeys keys, DeclaringSilos silos, IClusterMembershipService membership,
    IServiceProvider services, ILogger<IndexMaintenance> logger) : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    // A tick calls the store only if there is work.
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan AdvanceInterval = TimeSpan.FromSeconds(10);
    private static readonly Backoff Delays = new(Tick, TimeSpan.FromSeconds(10));

    private readonly CancellationTokenSource _stopping = new();
    private readonly MessageThrottle _failures = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private Task _running = Task.CompletedTask;
    private int _requests;

    /// <summary>Reports that a query has found an index incomplete, which may have been dropped.</summary>
    public void RequestCheck() => Interlocked.Increment(ref _requests);

    public void Participate(ISiloLifecycle observer)
    {
        // Between the start of the membership table and this silo's row.
        observer.Subscribe(nameof(DeclaringSilos), ServiceLifecycleStage.RuntimeGrainServices + 1, token =>
            StartRetries.Run(() => silos.Declare(token), StartRetries.IsOutageOrShortage, logger, token));
        observer.Subscribe(nameof(IndexMaintenance), ServiceLifecycleStage.ApplicationServices, Start, Stop);
    }

    public void Dispose() => _stopping.Cancel();

    [LoggerMessage(1, LogLevel.Warning, "Cannot complete the {Index}; retrying: {Reason}{Suppressed}")]
    private static partial void LogFailed(ILogger logger, StateIndex index, string reason, string suppressed);

    private Task Start(CancellationToken cancellationToken)
    {
        _running = Task.WhenAll(indexes.Select(index => Task.Run(() => Run(index, _stopping.Token), CancellationToken.None)));
        return Task.CompletedTask;
    }

    private async Task Stop(CancellationToken cancellationToken)
    {
        await _stopping.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task Run(StateIndex index, CancellationToken cancellationToken)
    {
        var advances = new MessageThrottle(TimeProvider.System, AdvanceInterval);
        (MembershipVersion, int)? settled = null;
        for (var failures = 0; ; await Task.Delay(Delays.After(failures + 1), cancellationToken))
        {
            var current = (membership.CurrentSnapshot.Version, Volatile.Read(ref _requests));
            if (current == settled && !(advances.TryPass() && index.TakeWrites()))
            {
                continue;
            }

            try
            {
                settled = null;
                settled = await Step(index, cancellationToken) ? current : null;
                failures = 0;
            }
            catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
            {
                failures++;
                if (_failures.TryPass(out var suppressed))
                {
                    LogFailed(logger, index, exception.Message, suppressed);
                }
            }
        }
    }

    // Returns true if nothing is left to do until the cluster changes.
    private async Task<bool> Step(StateIndex index, CancellationToken cancellationToken)
    {
        var review = await silos.Review(cancellationToken);
        var coverage = review.Coverage[index];
        if (coverage.SiloWithout is not null || coverage == Coverage.DuringMove)
        {
            return true;
        }

        var stored = await client.GetAsync(keys.Record(index), cancellationToken);
        var record = IndexRecord.Of(stored);
        if (record.Revision < coverage.Since)
        {
            await ActivatorUtilities.CreateInstance<IndexPass>(services, index).Run(coverage.Since, cancellationToken);
            return false;
        }

        if (record.Revision >= review.Revision)
        {
            return true;
        }

        var duplicates = await StillHeld(index, record, cancellationToken);
        var advanced = new IndexRecord { Revision = review.Revision, Kind = record.Kind ?? index.Kind, Duplicates = duplicates };
        var written = await client.Txn().If(When.ModRevision(keys.Record(index)) == stored!.ModRevision)
            .Then(Op.Put(keys.Record(index), advanced.Encode()))
            .CommitAsync(cancellationToken);
        return written.HasSucceeded;
    }

    // The record must not keep a string that no state has any more. The text of another kind does not determine its entries.
    private async Task<string[]> StillHeld(StateIndex index, IndexRecord record, CancellationToken cancellationToken)
    {
        if (record.Kind != IndexValues.TextKind || record.Duplicates is [])
        {
            return record.Duplicates;
        }

        var counts = record.Duplicates.Select(
            value => Op.Range(KeyRange.Prefix(keys.Entries(index, IndexValues.Encode(value))), new RangeOptions { CountOnly = true }));
        var read = await client.Txn().Then([.. counts]).CommitAsync(cancellationToken);
        return [.. record.Duplicates.Where((_, i) => read.Results[i].Range!.Count > 0)];
    }
}
