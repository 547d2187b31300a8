using System.Diagnostics;
using System.Globalization;
using Granary.Client;

namespace Granary.Benchmarks.Comparisons;

/// <summary>Measures one client in this process: the rate of its calls and watch events, and the process's allocations for each.</summary>
internal sealed class ClientLoad(CompareOptions options)
{
    private const int Keys = 10_000;
    private const int Watches = 20;
    private const int Txns = 500;
    private const int EventsPerTxn = 100;

    // A call that waits for no I/O would otherwise keep its thread from the other callers, and from the end of the round.
    private const int CallsPerTurn = 32;

    public static readonly byte[] Value = new byte[256];

    public static IEnumerable<string> AllKeys => Enumerable.Range(0, Keys).Select(Key);

    /// <summary>Runs concurrent callers, each making sequential calls on its own keys.</summary>
    public async Task<Rate> Measure(int callers, Func<string, Task> call, CancellationToken cancellationToken)
    {
        using var ending = new CancellationTokenSource();
        var done = 0L;
        var calling = Enumerable.Range(0, callers).Select(caller => Task.Run(
            async () =>
            {
                var random = new Random(caller);
                for (var calls = 1; !ending.IsCancellationRequested; calls++)
                {
                    await call(Key((random.Next(Keys / callers) * callers) + caller));
                    Interlocked.Increment(ref done);
                    if (callers > 1 && calls % CallsPerTurn == 0)
                    {
                        await Task.Yield();
                    }
                }
            },
            cancellationToken)).ToArray();
        await Task.Delay(options.Warmup, cancellationToken);
        var (doneBefore, allocatedBefore, start) = (Interlocked.Read(ref done), GC.GetTotalAllocatedBytes(), Stopwatch.GetTimestamp());
        await Task.Delay(options.Duration, cancellationToken);
        var count = Interlocked.Read(ref done) - doneBefore;
        var rate = new Rate(count / Stopwatch.GetElapsedTime(start).TotalSeconds, (GC.GetTotalAllocatedBytes() - allocatedBefore) / (double)count);
        await ending.CancelAsync();
        await Task.WhenAll(calling);
        return rate;
    }

    /// <summary>
    /// Many watches receive the same events from a past revision, because live events would arrive no faster than they are written. Each
    /// watch reports its events to a callback, which returns true once all have arrived.
    /// </summary>
    public static async Task<Rate> Watch(IGranaryClient writer, Func<long, Func<int, bool>, CancellationToken, Task> watch, CancellationToken cancellationToken)
    {
        var start = (await writer.PutAsync("start", Value, cancellationToken: cancellationToken)).Revision + 1;
        var all = Enumerable.Range(0, Watches).Select(static _ => new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).ToArray();
        for (var i = 0; i < Txns; i++)
        {
            await writer.Txn().Then([.. Enumerable.Range(0, EventsPerTxn).Select(static number => Op.Put(EventKey(number), Value))]).CommitAsync(cancellationToken);
        }

        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var (allocated, began) = (GC.GetTotalAllocatedBytes(), Stopwatch.GetTimestamp());
        var watching = Array.ConvertAll(all, one => watch(start, Counting(one), ending.Token));
        await Task.WhenAll(all.Select((one, i) => Task.WhenAny(one.Task, Failure(watching[i])).Unwrap()));
        const double Told = (double)Watches * Txns * EventsPerTxn;
        var rate = new Rate(Told / Stopwatch.GetElapsedTime(began).TotalSeconds, (GC.GetTotalAllocatedBytes() - allocated) / Told);
        await ending.CancelAsync();
        return rate;

        static Func<int, bool> Counting(TaskCompletionSource all)
        {
            var seen = 0;
            return count =>
            {
                seen += count;
                return seen >= Txns * EventsPerTxn && (all.TrySetResult() || true);
            };
        }

        // A watch that should run until canceled may fail before it has received any event.
        static async Task Failure(Task watch)
        {
            await watch;
            await Task.Delay(Timeout.Infinite, CancellationToken.None);
        }
    }

    /// <summary>Watches the keys that <see cref="Watch"/> writes, with a Granary client.</summary>
    public static async Task Told(IGranaryClient client, long start, Func<int, bool> told, CancellationToken ending)
    {
        await foreach (var update in client.WatchAsync(KeyRange.Prefix("event/"), new WatchOptions { StartRevision = start }, ending))
        {
            if (told(update.Events.Count))
            {
                break;
            }
        }
    }

    private static string EventKey(int number) => string.Create(CultureInfo.InvariantCulture, $"event/{number}");

    private static string Key(int number) => string.Create(CultureInfo.InvariantCulture, $"key/{number:D8}");

    /// <param name="PerSecond">Operations per second.</param>
    /// <param name="Bytes">Bytes allocated per operation.</param>
    internal sealed record Rate(double PerSecond, double Bytes);
}
