using System.Collections.Concurrent;
using System.Diagnostics;
using Granary.Client;

namespace Granary.Nemesis.Tests.Load;

/// <summary>An application of Granary.Client. It writes, follows its own keys, holds one lock, and competes for another.</summary>
internal sealed class LibraryUser(string name, GranaryClient client, LibraryUser.Shared shared) : IAsyncDisposable
{
    private static readonly TimeSpan MaxPause = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(20);

    private readonly CancellationTokenSource _ending = new();
    private readonly KeyRange _keys = KeyRange.Prefix($"{name}/");
    private Task _work = Task.CompletedTask;
    private Task _following = Task.CompletedTask;
    private HeldLock? _held;
    private volatile RangeState? _copy;
    private volatile bool _isStopping;
    private volatile int _turns;

    /// <summary>The longest time between two successful writes.</summary>
    public TimeSpan LongestPause { get; private set; }

    public async Task Start(CancellationToken cancellationToken)
    {
        _held = await client.LockAsync($"held/{name}", cancellationToken: cancellationToken);
        _following = Follow();
        _work = Task.WhenAll(Write(), Compete());
        await Eventually.Holds("all parts run", () => Task.FromResult(_turns > 0 && _copy?.Pairs.Count > 0), Generous, cancellationToken);
    }

    /// <summary>Ends the work, and compares the results with what a healthy member has.</summary>
    public async Task Check(GranaryClient healthy, CancellationToken cancellationToken)
    {
        _isStopping = true;
        await _work.WaitAsync(Generous, cancellationToken);
        Require(LongestPause <= MaxPause, $"writes paused for {LongestPause.TotalSeconds:F1} s");
        Require(!_held!.Lost.IsCancellationRequested && await healthy.GetAsync(_held.Key, cancellationToken) is not null, "lost its lock");

        var last = await healthy.PutAsync($"{name}/last", "", cancellationToken: cancellationToken);
        var start = Stopwatch.GetTimestamp();
        await Eventually.Holds(
            "the copy is current or late",
            () => Task.FromResult(_copy!.Revision >= last.Revision || Stopwatch.GetElapsedTime(start) > MaxPause),
            Generous,
            cancellationToken);
        var stored = (await healthy.RangeAsync(_keys, cancellationToken: cancellationToken)).KeyValues;
        Require(stored.Select(static one => one.Key).SequenceEqual(_copy!.Pairs.Keys), "the followed copy has not converged");
        Require(stored.All(static one => one.Version == 1), "a write was applied twice");
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        await client.DisposeAsync();
        await Task.WhenAll(_work, _following).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _ending.Dispose();
    }

    private async Task Write()
    {
        var pause = Stopwatch.StartNew();
        for (var number = 0; !_isStopping; number++)
        {
            Task write = client.PutAsync($"{name}/{number}", "", cancellationToken: _ending.Token);
            await write.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            LongestPause = pause.Elapsed > LongestPause ? pause.Elapsed : LongestPause;
            if (write.IsCompletedSuccessfully)
            {
                pause.Restart();
            }

            await Task.Delay(Interval, _ending.Token);
        }
    }

    private async Task Follow()
    {
        await foreach (var state in client.FollowAsync(_keys, _ending.Token))
        {
            _copy = state;
        }
    }

    private async Task Compete()
    {
        for (; !_isStopping; _turns++)
        {
            try
            {
                await using var held = await client.LockAsync("contended", cancellationToken: _ending.Token);
                Require(shared.Holders.TryAdd(held, 0) && shared.Holders.Count == 1, "two holders overlap");
                await Task.Delay(Interval, _ending.Token);
                shared.Holders.TryRemove(held, out _);
            }
            catch (GranaryException exception)
            {
                Require(isMet: false, $"could not acquire a lock: {exception.Message}");
            }
        }
    }

    private void Require(bool isMet, string violation)
    {
        if (!isMet)
        {
            shared.Violations.Enqueue($"{name}: {violation}");
        }
    }

    /// <summary>What all users of a run have in common.</summary>
    internal sealed class Shared
    {
        public ConcurrentDictionary<HeldLock, byte> Holders { get; } = new();

        public ConcurrentQueue<string> Violations { get; } = new();
    }
}
