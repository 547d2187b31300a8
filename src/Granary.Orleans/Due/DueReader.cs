using System.Diagnostics;
using System.Text;
using System.Threading.Channels;
using Granary.Client;
using Granary.Platform;
using Microsoft.Extensions.Logging;

namespace Granary.Orleans.Due;

/// <summary>Takes the keys of one <see cref="IDueKeys"/> when they are due. It holds one page of them, however many there are.</summary>
/// <remarks>
/// <para>
/// Every silo follows the keys with a cursor, and the cluster's newest silo takes them. The cursor passes a key that cannot be taken,
/// and never returns over the deleted ones, which a store must skip until they are compacted. A watch reports new keys behind it.
/// </para>
/// <para>
/// While any key is overdue, each silo also sweeps: if the earliest one has stayed for a second, it takes all that are due. That retries
/// failures, and covers a newest silo that is dead or lacks these keys' definition. So no lock is needed.
/// </para>
/// </remarks>
internal sealed partial class DueReader(IDueKeys keys, IGranaryClient client, TimeProvider time, Func<bool> isNewestSilo, ILogger logger)
{
    private static readonly RangeOptions Page = new() { Limit = 512, KeysOnly = true, OmitsCount = true };
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    // etcd counts all keys of a range, so a read looks only a little ahead. It looks further while it finds nothing.
    private static readonly TimeSpan MaxLookAhead = TimeSpan.FromHours(1);

    private readonly Channel<bool> _newKeys = NewSignal();
    private readonly Channel<bool> _dueKeys = NewSignal();
    private readonly MessageThrottle _warnings = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly Lock _gate = new();
    private Bytes _readEnd;

    // The earliest new key in the range that has been read.
    private Bytes? _earliestNew;

    private DateTime Now => time.GetUtcNow().UtcDateTime;

    /// <summary>Ends when it is canceled.</summary>
    public Task Run(CancellationToken cancellationToken) =>
        Task.WhenAll(Repeat(Follow, cancellationToken), Repeat(Sweep, cancellationToken));

    [LoggerMessage(1, LogLevel.Warning, "Some of the {Keys} are overdue; retrying: {Reason}")]
    private static partial void LogFailed(ILogger logger, string keys, string reason);

    private static Channel<bool> NewSignal() =>
        Channel.CreateBounded<bool>(new BoundedChannelOptions(capacity: 1) { FullMode = BoundedChannelFullMode.DropWrite });

    private async Task Repeat(Func<CancellationToken, Task> work, CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await work(cancellationToken);
            }
            catch (Exception exception)
            {
                // The providers report an outage of the store.
                Report(cancellationToken.IsCancellationRequested || exception is GranaryException { IsTransient: true } ? null : exception);
                await Task.Delay(Second, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task Follow(CancellationToken cancellationToken)
    {
        var prefix = keys.Prefix;
        var revision = (await client.RangeAsync(prefix, cancellationToken: cancellationToken)).Revision;
        lock (_gate)
        {
            _earliestNew = null;
        }

        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task[] parts = [Watch(prefix, revision + 1, ending.Token), Advance(prefix, ending.Token)];
        var ended = await Task.WhenAny(parts);
        await ending.CancelAsync();
        await Task.WhenAll(parts).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await (ended.Exception?.InnerException is CompactedException ? Task.CompletedTask : ended);
    }

    private async Task Watch(Bytes prefix, long revision, CancellationToken cancellationToken)
    {
        var options = new WatchOptions { StartRevision = revision, ExcludeDeletions = true };
        await foreach (var update in client.WatchAsync(KeyRange.Prefix(prefix), options, cancellationToken))
        {
            lock (_gate)
            {
                foreach (var key in update.Events.Select(static change => change.KeyValue.Key).Where(key => key < _readEnd))
                {
                    _earliestNew = _earliestNew < key ? _earliestNew : key;
                    _newKeys.Writer.TryWrite(true);
                }
            }
        }
    }

    private async Task Advance(Bytes prefix, CancellationToken cancellationToken)
    {
        var cursor = prefix;
        var lookAhead = Second;
        var readUntil = DateTime.MinValue;
        Queue<Bytes> page = [];
        while (keys.Prefix == prefix)
        {
            if (_newKeys.Reader.TryRead(out _) || (page.Count == 0 && Now >= readUntil))
            {
                readUntil = Now + lookAhead;
                var range = BeginRead(cursor, KeyAfter(prefix, readUntil));
                var read = await client.RangeAsync(range, Page, cancellationToken);
                cursor = range.Key;
                page = new Queue<Bytes>(read.KeyValues.Select(static one => one.Key));
                readUntil = read.HasMore ? DateTime.MinValue : readUntil;
                lookAhead = page.Count > 0 ? Second : TimeSpan.FromTicks(Math.Min(2 * lookAhead.Ticks, MaxLookAhead.Ticks));
            }

            List<Bytes> due = [];
            for (var now = Now; page.TryPeek(out var key) && TimeOf(prefix, key) <= now;)
            {
                due.Add(page.Dequeue());
            }

            if (due.Count == 0)
            {
                await Wait(page.TryPeek(out var next) ? TimeOf(prefix, next) : readUntil, cancellationToken);
                continue;
            }

            _dueKeys.Writer.TryWrite(true);
            if (isNewestSilo())
            {
                await TryTake(due, cancellationToken);
                cursor = due[^1].Successor();
            }
            else
            {
                cursor = KeyAfter(prefix, Now);
                page.Clear();
                readUntil = DateTime.MinValue;
                await Task.Delay(Second, cancellationToken);
            }
        }
    }

    // From now on, the watch reports each new key that the read may miss.
    private KeyRange BeginRead(Bytes cursor, Bytes end)
    {
        lock (_gate)
        {
            var from = _earliestNew < cursor ? _earliestNew.Value : cursor;
            _earliestNew = null;

            // The clock can have been set back.
            _readEnd = end > from ? end : from.Successor();
            return KeyRange.Between(from, _readEnd);
        }
    }

    // It returns after a second at most, because a timer does not notice when the clock is set.
    private async Task Wait(DateTime until, CancellationToken cancellationToken)
    {
        var left = TimeSpan.FromMilliseconds(Math.Ceiling(Math.Clamp((until - Now).TotalMilliseconds, 0, MaxLookAhead.TotalMilliseconds)));
        using var due = new CancellationTokenSource(left, time);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(due.Token, cancellationToken);
        ended.CancelAfter(Second);
        await ((Task)_newKeys.Reader.WaitToReadAsync(ended.Token).AsTask())
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        cancellationToken.ThrowIfCancellationRequested();
    }

    private async Task Sweep(CancellationToken cancellationToken)
    {
        Bytes? previous = null;
        var pause = Second;
        while (true)
        {
            await Task.Delay(pause, cancellationToken);
            var startedAt = Stopwatch.GetTimestamp();
            _dueKeys.Reader.TryRead(out _);
            var prefix = keys.Prefix;
            var overdue = KeyRange.Between(prefix, KeyAfter(prefix, Now));
            var earliest = (await client.RangeAsync(overdue, Page with { Limit = 1 }, cancellationToken)).KeyValues.SingleOrDefault()?.Key;
            if (earliest is { } stuck && stuck == previous)
            {
                await TakeAll(KeyRange.Between(stuck, overdue.End), cancellationToken);
            }

            previous = earliest;
            pause = Second + Stopwatch.GetElapsedTime(startedAt);
            if (earliest is null)
            {
                await _dueKeys.Reader.WaitToReadAsync(cancellationToken);
            }
        }
    }

    private async Task TakeAll(KeyRange rest, CancellationToken cancellationToken)
    {
        while (await client.RangeAsync(rest, Page, cancellationToken) is { KeyValues: [.., var last] page })
        {
            await TryTake([.. page.Select(static one => one.Key)], cancellationToken);
            rest = KeyRange.Between(last.Key.Successor(), rest.End);
        }
    }

    private async Task TryTake(List<Bytes> due, CancellationToken cancellationToken)
    {
        try
        {
            await keys.Take(due, cancellationToken);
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

    private static DateTime TimeOf(Bytes prefix, Bytes key) => TimeText.Parse(key.Span[prefix.Length..]);

    private static Bytes KeyAfter(Bytes prefix, DateTime until) =>
        KeyRange.Prefix((byte[])[.. prefix.Span, .. Encoding.UTF8.GetBytes(TimeText.Of(until))]).End;
}
