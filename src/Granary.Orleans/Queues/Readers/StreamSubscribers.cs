using Granary.Orleans.Queues.Subscribers;

namespace Granary.Orleans.Queues.Readers;

/// <summary>Keeps a loop for each subscription of one stream, and removes the messages that all of them have passed.</summary>
/// <remarks>
/// Invariant: a message is removed only after a lookup that has begun after it was read. So it reaches each subscription that was made
/// before it was published. The subscriptions that are known need not wait for that lookup.
/// </remarks>
internal sealed class StreamSubscribers(StreamBacklog backlog, QueueReader reader)
{
    // A subscriber may leave while its call hangs.
    private const int ChecksPerLookup = 10;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    // A stream whose subscriber is slow or fails makes room for the next one to start.
    private static readonly TimeSpan MaxStartTime = TimeSpan.FromSeconds(2);

    private readonly List<SubscriptionLoop> _loops = [];
    private FoundSubscriptions? _found;
    private TaskCompletionSource? _start;
    private Task _lookup = Task.CompletedTask;
    private Task? _nextLookup;

    // The last lookup has begun after all messages before this position.
    private long _lookedUpTo;
    private int _checks;

    public StreamBacklog Backlog => backlog;

    /// <summary>Completes when no loop that runs now has a message.</summary>
    public Task Deliveries => Task.WhenAll(_loops.Select(static loop => loop.Running));

    public void OnMessages()
    {
        if (_found is not null && reader.Subscriptions.IsCurrent(_found))
        {
            _loops.ForEach(static loop => loop.Wake());
        }

        if (!_loops.Exists(static loop => loop.IsPausing))
        {
            LookUp().Ignore();
        }
    }

    /// <summary>Completes after a lookup that has begun after this call. Callers share it.</summary>
    public Task LookUp() => _nextLookup ??= LookUpAfter(_lookup);

    /// <summary>Whether the grain of a delivery has handled its message through another of its subscriptions.</summary>
    public bool IsHandledOtherwise(Delivery delivery) => delivery.Message.Addressee is null && _loops.Exists(other =>
        other.Subscriber == delivery.Loop.Subscriber && other.HandledFrom <= delivery.Position && other.Position > delivery.Position);

    public void Settle()
    {
        if (reader.IsClosed)
        {
            return;
        }

        CloseUnsubscribed();
        var passed = _lookedUpTo;
        foreach (var loop in _loops)
        {
            passed = Math.Min(passed, loop.Position);
        }

        backlog.RemoveBefore(_found?.AbsentClass is null ? passed : 0, _found?.Undeliverable);
        if (passed == backlog.End)
        {
            _start?.TrySetResult();
        }

        if (backlog.First is null)
        {
            reader.OnDrained(this);
        }
    }

    /// <summary>Runs once a second while the stream has messages.</summary>
    public void Check()
    {
        backlog.SaveCheckpointIfBehind();
        if (_found is null)
        {
            return;
        }

        if (_found.AbsentClass is { } absent)
        {
            reader.Subscriptions.ReportWaiting(absent);
        }

        if (!reader.Subscriptions.IsCurrent(_found) || (++_checks % ChecksPerLookup == 0 && _found.Explicit is not []))
        {
            LookUp().Ignore();
        }
    }

    private async Task LookUpAfter(Task previous)
    {
        await Task.Yield();
        await previous.IgnoreOutcome();
        (_lookup, _nextLookup) = (_nextLookup!, null);
        if (_found is null)
        {
            await reader.Starts.WaitAsync(reader.Stopping);
            EndStartLater().Ignore();
        }

        while (true)
        {
            try
            {
                var end = backlog.End;
                Apply(await reader.Subscriptions.Find(backlog.Stream, _found, reader.Revision, reader.Stopping), end);
                return;
            }
            catch (Exception exception) when (!reader.Stopping.IsCancellationRequested)
            {
                reader.Subscriptions.ReportFailure(backlog.Stream, exception);
                await Task.Delay(RetryInterval, reader.Stopping);
            }
        }
    }

    private async Task EndStartLater()
    {
        _start = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await _start.Task.WaitAsync(MaxStartTime).IgnoreOutcome();
        _start = null;
        reader.Starts.Release();
    }

    private void Apply(FoundSubscriptions found, long end)
    {
        if (!ReferenceEquals(found, _found))
        {
            var current = found.Implicit.Concat(found.Explicit).ToDictionary(static one => one.Id);
            _loops.ForEach(loop => loop.IsUnsubscribed = !current.Remove(loop.Id));
            CloseUnsubscribed();
            foreach (var added in current.Values)
            {
                // An explicit subscription is younger than the last lookup. The items of a class have waited for it.
                backlog.Advance(added.Id, added.IsImplicit ? 0 : _lookedUpTo);
                _loops.Add(new SubscriptionLoop(added, this, reader));
            }
        }

        (_found, _lookedUpTo) = (found, end);
        _loops.ForEach(static loop => loop.Wake());
        Settle();
    }

    private void CloseUnsubscribed()
    {
        while (_loops.Find(static loop => loop.MayClose) is { } loop)
        {
            loop.Close();
            _loops.Remove(loop);
        }
    }
}
