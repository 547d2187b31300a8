using Microsoft.Extensions.Time.Testing;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>Runs one history on the calling thread. Its seed decides the order of all steps, and every other choice.</summary>
/// <remarks>
/// A step is something that must happen eventually, such as the delivery of a message. As the synchronization context, the scheduler also
/// makes a step of each continuation that would otherwise run on the thread pool.
/// </remarks>
internal sealed class Scheduler(int seed, List<string>? trace) : SynchronizationContext
{
    // A delayed step is this many times less likely to run next than another.
    private const int DelayFactor = 30;

    private readonly Random _random = new(seed);
    private readonly int _thread = Environment.CurrentManagedThreadId;
    private readonly List<Action> _steps = [];
    private readonly List<Action> _delayed = [];

    public FakeTimeProvider Time { get; } = new(DateTimeOffset.UnixEpoch);

    public TimeSpan Now => Time.GetUtcNow() - DateTimeOffset.UnixEpoch;

    /// <summary>The events so far. Null unless the history is traced, so that no text is formatted.</summary>
    public List<string>? Trace => trace;

    /// <summary>When the faults stopped; null while they continue.</summary>
    public TimeSpan? HealedAt { get; private set; }

    /// <summary>The first violated invariant. It is not thrown, because the code under test might catch it.</summary>
    public string? Violation { get; private set; }

    public void Fail(string violation) => Violation ??= violation;

    /// <summary>Makes this the calling thread's synchronization context, until the result is disposed of.</summary>
    public IDisposable Install()
    {
        var installation = new Installation(Current);
        SetSynchronizationContext(this);
        return installation;
    }

    public void Heal() => HealedAt = Now;

    /// <summary>Returns a number from 0 to <paramref name="count"/> - 1.</summary>
    public int Next(int count) => _random.Next(count);

    public T Pick<T>(IReadOnlyList<T> choices) => choices[Next(choices.Count)];

    /// <summary>Whether to inject a fault that has the given probability.</summary>
    public bool Injects(int percent) => HealedAt is null && Next(100) < percent;

    /// <summary>Adds a step, and delays it with the given probability.</summary>
    public void Add(Action step, int delayPercent = 5) => (Injects(delayPercent) ? _delayed : _steps).Add(step);

    /// <summary>Runs a random step. Returns false if there is none, or if only delayed steps remain and they stay delayed.</summary>
    public bool RunStep()
    {
        var delayFactor = HealedAt is null ? DelayFactor : 1;
        var choice = Next((Math.Max(1, _steps.Count) * delayFactor) + _delayed.Count);
        var steps = choice < _delayed.Count || (HealedAt is not null && _steps.Count == 0) ? _delayed : _steps;
        if (steps.Count == 0)
        {
            return false;
        }

        var position = Next(steps.Count);
        var step = steps[position];
        steps.RemoveAt(position);
        step();
        return true;
    }

    public void Advance(TimeSpan time)
    {
        Trace?.Add($"time: {(Now + time).TotalMilliseconds} ms");
        Time.Advance(time);
    }

    public override void Post(SendOrPostCallback d, object? state)
    {
        if (Environment.CurrentManagedThreadId == _thread)
        {
            Add(() => d(state), delayPercent: 2);
        }
        else
        {
            Fail($"Work has left the history's thread, so the seed no longer decides the order:\n{Environment.StackTrace}");
        }
    }

    private sealed class Installation(SynchronizationContext? outer) : IDisposable
    {
        public void Dispose() => SetSynchronizationContext(outer);
    }
}
