using System.Diagnostics;
using System.Threading.Channels;
using Granary.Client;
using Granary.Platform;
using Microsoft.Extensions.Logging;

namespace Granary.Orleans.Due;

/// <summary>Passes the keys of one <see cref="IDueKeys"/> on when they are due. It holds none that is not.</summary>
/// <remarks>
/// <para>
/// Invariant: a key is passed on together with or after each earlier key that was stored before it, unless that one is gone.
/// </para>
/// <para>
/// The cluster's newest silo reads the keys with a cursor. That never returns over the deleted ones, which a store must skip until they
/// are compacted. A watch has the new keys before the cursor, and the time of those after it. The cursor starts again from the first key
/// when the silo becomes the newest, and when the clock is set back.
/// </para>
/// <para>
/// While any key is overdue, each silo also sweeps: if the earliest ones have stayed for a second, it takes all that are due. That retries
/// failures, and covers a newest silo that is dead or lacks these keys' definition. So no lock is needed.
/// </para>
/// </remarks>
internal sealed partial class DueReader(IDueKeys keys, IGranaryClient client, TimeProvider time, Func<bool> isNewestSilo, ILogger logger)
{
    private static readonly RangeOptions Page = new() { Limit = 4096, OmitsCount = true };
    private static readonly RangeOptions Sample = new() { Limit = 512, KeysOnly = true, OmitsCount = true };
    private static readonly RangeOptions Beside = Page with { Limit = 256 };
    private static readonly TimeSpan BurstTime = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxSweepPause = TimeSpan.FromSeconds(30);

    // etcd counts all keys of a range, so a read looks only a little ahead. It looks further while it finds nothing.
    private static readonly TimeSpan MaxLookAhead = TimeSpan.FromHours(1);

    private readonly Channel<bool> _dueKeys = NewKeys.NewSignal();
    private readonly MessageThrottle _warnings = new(TimeProvider.System, TimeSpan.FromMinutes(1));

    // What a key's taker has begun outlasts a restart of the cursor.
    private CancellationToken _stopping;

    // The time up to which the last burst has been read.
    private DateTime _burstAt;

    private DateTime Now => time.GetUtcNow().UtcDateTime;

    /// <summary>Ends when it is canceled.</summary>
    public Task Run(CancellationToken cancellationToken)
    {
        _stopping = cancellationToken;
        return Task.WhenAll(Repeat(Follow, cancellationToken), Repeat(Sweep, cancellationToken));
    }

    [LoggerMessage(1, LogLevel.Warning, "Some of the {Keys} are overdue; retrying: {Reason}")]
    internal static partial void LogFailed(ILogger logger, string keys, string reason);

    private Task Repeat(Func<CancellationToken, Task> work, CancellationToken cancellationToken)
    {
        // The providers report an outage of the store.
        var loop = new WorkerLoop(failure => Report(failure is GranaryException { IsTransient: true } ? null : failure));
        return loop.Run(Attempt, cancellationToken);

        async Task Attempt(CancellationToken stopping)
        {
            try
            {
                await work(stopping);
            }
            catch (CompactedException)
            {
                // The next attempt has a newer revision.
            }
        }
    }

    private async Task Follow(CancellationToken cancellationToken)
    {
        var prefix = keys.Prefix;
        var added = new NewKeys(prefix, (await client.RangeAsync(prefix, cancellationToken: cancellationToken)).Revision);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task[] parts = [added.Watch(client, ending.Token), Advance(prefix, added, ending.Token)];
        var ended = await Task.WhenAny(parts);
        await ending.CancelAsync();
        await Task.WhenAll(parts).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await ended;
    }

    private async Task Advance(Bytes prefix, NewKeys added, CancellationToken cancellationToken)
    {
        var isTaker = isNewestSilo();
        var cursor = prefix;
        var lookAhead = Second;
        var previous = DateTime.MinValue;
        for (var now = Now; now >= previous && keys.Prefix == prefix && isNewestSilo() == isTaker; (previous, now) = (now, Now))
        {
            if (added.NextTime is var next && next > now)
            {
                await Wait(added, next - now, cancellationToken);
                continue;
            }

            var end = TimeText.KeyAfter(prefix, now);
            added.BeginRead(end);
            var ahead = KeyRange.Between(end, TimeText.KeyAfter(prefix, now + lookAhead));
            var upcoming = client.RangeAsync(ahead, Sample with { Limit = 1 }, cancellationToken);
            var due = KeyRange.Between(cursor, end > cursor ? end : cursor.Successor());
            var taking = isTaker ? TakeAll(due, added, cancellationToken) : added.TakeLate(put: 0, cancellationToken);
            var beside = isTaker ? TakeBeside(taking, prefix, now - Second, cancellationToken) : Task.CompletedTask;
            await Task.WhenAll(upcoming, taking, beside);
            _dueKeys.Writer.TryWrite(true);
            cursor = end;

            var first = (await upcoming).KeyValues.SingleOrDefault();
            added.Expect(first is not null && TimeText.Parse(prefix, first.Key) is var at && at > now ? at : now + lookAhead);
            lookAhead = first is not null ? Second : TimeSpan.FromTicks(Math.Min(2 * lookAhead.Ticks, MaxLookAhead.Ticks));
            await Task.Delay(isTaker ? TimeSpan.Zero : Second, cancellationToken);
        }
    }

    // A burst takes seconds to read, and the keys that fall due meanwhile need not all wait for it.
    private async Task TakeBeside(Task burst, Bytes prefix, DateTime since, CancellationToken cancellationToken)
    {
        while (true)
        {
            await burst.WaitAsync(BurstTime, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (burst.IsCompleted)
            {
                return;
            }

            var start = TimeText.KeyAfter(prefix, _burstAt > since ? _burstAt : since);
            var end = TimeText.KeyAfter(prefix, Now);
            if (start < end)
            {
                var later = await client.RangeAsync(KeyRange.Between(start, end), Beside, cancellationToken);
                await keys.TakeAhead(later.KeyValues, _stopping);
            }
        }
    }

    // It returns after a second at most, because a timer does not notice when the clock is set.
    private async Task Wait(NewKeys added, TimeSpan left, CancellationToken cancellationToken)
    {
        var milliseconds = Math.Ceiling(Math.Min(left.TotalMilliseconds, MaxLookAhead.TotalMilliseconds));
        using var due = new CancellationTokenSource(TimeSpan.FromMilliseconds(milliseconds), time);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(due.Token, cancellationToken);
        ended.CancelAfter(Second);
        await added.WaitForChange(ended.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        cancellationToken.ThrowIfCancellationRequested();
    }

    private async Task Sweep(CancellationToken cancellationToken)
    {
        Bytes[] previous = [];
        var pause = Second;
        while (true)
        {
            await Task.Delay(pause, cancellationToken);
            var startedAt = Stopwatch.GetTimestamp();
            _dueKeys.Reader.TryRead(out _);
            var prefix = keys.Prefix;
            var overdue = KeyRange.Between(prefix, TimeText.KeyAfter(prefix, Now));
            var sample = (await client.RangeAsync(overdue, Sample, cancellationToken)).KeyValues.Select(static one => one.Key).ToList();

            // Keys with the same time are not taken in the order of the store, so the first alone shows no progress.
            Bytes[] earliest = [.. sample.TakeWhile(key => TimeText.Parse(prefix, key) == TimeText.Parse(prefix, sample[0]))];
            if (earliest is not [] && earliest.SequenceEqual(previous))
            {
                await TakeAll(overdue, added: null, cancellationToken);
            }

            previous = earliest;
            pause = Second + TimeSpan.FromTicks(Math.Min(10 * Stopwatch.GetElapsedTime(startedAt).Ticks, MaxSweepPause.Ticks));
            if (earliest is [])
            {
                await _dueKeys.Reader.WaitToReadAsync(cancellationToken);
                pause = Second;
            }
        }
    }

    // All pages are of one revision, or a later one could have a key without its producer's previous one.
    private async Task TakeAll(KeyRange rest, NewKeys? added, CancellationToken cancellationToken)
    {
        List<KeyValue> read = [];
        for (var options = Page; ;)
        {
            var page = await client.RangeAsync(rest, options, cancellationToken);
            read.AddRange(page.KeyValues);
            if (added is not null)
            {
                var revision = page.KeyValues.Select(static one => one.ModRevision).DefaultIfEmpty().Max();
                read.AddRange(await added.TakeLate(revision, cancellationToken));
            }

            var end = page.HasMore ? keys.GroupOf(page.KeyValues[^1].Key) : rest.End;
            await TryTake([.. read.Where(one => one.Key < end).DistinctBy(static one => one.Key)], cancellationToken);
            if (!page.HasMore)
            {
                return;
            }

            _burstAt = TimeText.Parse(keys.Prefix, page.KeyValues[^1].Key);
            read.RemoveAll(one => one.Key < end);
            rest = KeyRange.Between(page.KeyValues[^1].Key.Successor(), rest.End);
            options = options.Revision > 0 ? options : options with { Revision = page.Revision };
        }
    }

    private async Task TryTake(List<KeyValue> due, CancellationToken cancellationToken)
    {
        try
        {
            await (due is [] ? Task.CompletedTask : keys.Take(due, _stopping));
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            Report(exception);
        }
    }

    private void Report(Exception? failure)
    {
        if (failure is not null && _warnings.TryPass())
        {
            LogFailed(logger, keys.Description, failure.Message);
        }
    }
}
