using Granary.Nemesis.Tests.Histories;
using Granary.Nemesis.Tests.Scenarios;
using static Granary.Nemesis.Tests.Load.CallRecorder;

namespace Granary.Nemesis.Tests.Load;

/// <summary>The clients that each repeat one job, on keys of their own, at one member after the other.</summary>
internal sealed class BackgroundClients(Scenario scenario, CallRecorder recorder, EventLog log, SizeModel size, WatchClients watchers)
{
    private const int MaxKeysPerTxn = 125;
    private const int OverwrittenBytesPerTxn = 1_000_000;

    // More than the 2048 keys from which a deletion takes the bulk path.
    private const int BulkKeys = 2500;

    // Each write of the largest size costs hundreds of megabytes of responses.
    private const int LargePopularValues = 2;

    // The other leases have small IDs, or random ones.
    private const long HugeLease = long.MaxValue;
    private const int HugeValueBytes = 1_000_000;

    private static readonly Caller Caller = new(-2);

    private int _largePopularValues;

    private int OverwrittenValueBytes => Math.Max(scenario.MaxValueBytes, 16_000);

    private int OverwrittenKeys =>
        (int)(scenario.OverwrittenBytes / SizeModel.BytesOf("data-00000", Payload.Name(0, 0, OverwrittenValueBytes)));

    /// <summary>Writes the values that are later overwritten, and those of the huge revision, which it then deletes.</summary>
    public async Task Fill(CancellationToken cancellationToken)
    {
        foreach (var numbers in Enumerable.Range(0, OverwrittenKeys).Chunk(OverwrittenBytesPerTxn / OverwrittenValueBytes))
        {
            await Eventually.Holds("the store is filled", async () => await Overwrite(numbers, 0) is not null, Generous, cancellationToken);
        }

        if (scenario.HasHugeRevision)
        {
            await Await(new Operation.Renew(HugeLease, TimeSpan.FromHours(1)));
            for (var i = 0; i < scenario.HugeRevisionBytes / (HugeValueBytes + 100); i++)
            {
                await Await(new Operation.Write([$"huge-{i:D3}"], NewValue(Caller, HugeValueBytes), HugeLease));
            }

            await Await(new Operation.Revoke(HugeLease));
        }

        Task Await(Operation operation) => Eventually.Holds(
            $"{operation} succeeds", async () => await recorder.Do(Caller, operation, 0) is not null, Generous, cancellationToken);
    }

    public Task Run(CancellationToken ending)
    {
        List<Task> clients = [Repeat(0.2, (_, member) => Compact(member)), Repeat(1.5, AbandonLease)];
        clients.AddRange(scenario.Has(Feature.SteadyOverwrites) ? [Repeat(0.2, OverwriteSome)] : []);
        clients.AddRange(scenario.Has(Feature.BulkDeletions) ? [Repeat(4, DeleteInBulk)] : []);
        clients.AddRange(scenario.Has(Feature.ManyWatchers) || scenario.HasHugeRevision
            ? [Repeat(1, (_, member) => WritePopularKey(member))]
            : []);
        return Task.WhenAll(clients);

        // A round that waits at a member with a fault delays only the later rounds at that member.
        async Task Repeat(double seconds, Func<int, int, Task> job)
        {
            var running = Enumerable.Repeat(Task.CompletedTask, recorder.Members.Count).ToArray();
            for (var round = 0; !ending.IsCancellationRequested; round++)
            {
                var member = round % running.Length;
                if (running[member].IsCompleted)
                {
                    await running[member];
                    running[member] = job(round, member);
                }

                await Task.Delay(TimeSpan.FromSeconds(seconds), ending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            await Task.WhenAll(running);
        }
    }

    /// <summary>Writes several times as much as a short log holds, unless the cluster stops responding.</summary>
    public async Task OutrunShortLog(int member)
    {
        for (var i = 0; i < 12; i++)
        {
            var write = recorder.Do(Caller, new Operation.Write(["filler"], NewValue(Caller, 64_000)), member);
            if (await write is null)
            {
                return;
            }
        }
    }

    private Task Compact(int member) => size.HistoryBytes > scenario.HistoryBytes / 2
        ? recorder.Do(Caller, new Operation.Compact(log.LastRevision), member)
        : Task.CompletedTask;

    private async Task AbandonLease(int round, int member)
    {
        // A short TTL shows an expiry that waits, and a long one a lease clock that runs slowly.
        var (lease, ttl) = ((2L * round) + 1, TimeSpan.FromSeconds(round % 2 == 0 ? 10 : 2));
        if (await recorder.Do(Caller, new Operation.Renew(lease, ttl), member) is not null)
        {
            await recorder.Do(Caller, new Operation.Write([$"abandoned-{round}"], NewValue(Caller, 10), lease), member);
        }
    }

    private Task OverwriteSome(int round, int member)
    {
        var numbers = Enumerable.Range(0, OverwrittenKeys).ToArray();
        scenario.RandomOf(part: 1000 + round).Shuffle(numbers);
        return Overwrite([.. numbers[..(OverwrittenBytesPerTxn / OverwrittenValueBytes)].Order()], member);
    }

    private Task<Answer?> Overwrite(int[] numbers, int member) => recorder.Do(
        Caller,
        new Operation.Write([.. numbers.Select(static number => $"data-{number:D5}")], NewValue(Caller, OverwrittenValueBytes)),
        member);

    // With revocations, every second round deletes its keys through their lease.
    private async Task DeleteInBulk(int round, int member)
    {
        var lease = scenario.Has(Feature.Revocations) && round % 2 == 1 ? 2L * round : 0;
        var prefix = lease == 0 ? "bulk-" : $"batch-{round}-";
        if (lease != 0 && await recorder.Do(Caller, new Operation.Renew(lease, MixedClient.Ttl), member) is null)
        {
            return;
        }

        foreach (var keys in Enumerable.Range(0, BulkKeys).Select(number => $"{prefix}{number:D4}").Chunk(MaxKeysPerTxn))
        {
            if (await recorder.Do(Caller, new Operation.Write(keys, NewValue(Caller, 10), lease), member) is null)
            {
                break;
            }
        }

        await recorder.Do(Caller, lease == 0 ? new Operation.Delete(prefix, End: "bulk.") : new Operation.Revoke(lease), member);
    }

    private async Task WritePopularKey(int member)
    {
        var isLarge = watchers.AreWatching && _largePopularValues < LargePopularValues;
        var write = new Operation.Write([WatchClients.PopularKey], NewValue(Caller, isLarge ? scenario.MaxValueBytes : 100));
        if (await recorder.Do(Caller, write, member) is not null && isLarge)
        {
            Interlocked.Increment(ref _largePopularValues);
        }
    }
}
