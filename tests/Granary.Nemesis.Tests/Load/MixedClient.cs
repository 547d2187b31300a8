using Granary.Nemesis.Tests.Histories;
using Granary.Nemesis.Tests.Scenarios;
using static Granary.Nemesis.Tests.Load.CallRecorder;

namespace Granary.Nemesis.Tests.Load;

/// <summary>A client that makes random calls on a few keys, leases and locks that it shares with the others.</summary>
internal sealed class MixedClient(Scenario scenario, Caller caller, CallRecorder recorder, EventLog log, Administrator administrator)
{
    public static readonly TimeSpan Ttl = TimeSpan.FromSeconds(5);

    private const int KeyCount = 8;
    private const int Locks = 4;
    private const int MaxSlowCalls = 12;

    // Only these clients take locks, so that the others never wait for each other.
    private const int LockingClients = 10;

    // The maximum number of revisions that a read or a compaction goes back.
    private const int RevisionsBack = 500;

    // A client moves to the next server after about this many calls: the next server must reflect what the previous one returned.
    private const int CallsPerServer = 10;

    private readonly Random _random = scenario.RandomOf(part: 100 + caller.Number);
    private readonly TimeSpan _pause = TimeSpan.FromMilliseconds(scenario.Has(Feature.BusyClients) ? 25 : 150);
    private readonly Dictionary<string, long> _modRevisions = [];
    private long _newest = 1;
    private long _lease;
    private Operation.Lock? _held;

    public async Task Run(CancellationToken ending)
    {
        var member = caller.Number % recorder.Members.Count;
        List<Task> slow = [];
        while (!ending.IsCancellationRequested)
        {
            var operation = Next();
            var call = recorder.Do(caller, operation, member);
            var mayMoveOn = operation is not Operation.Lock && slow.Count < MaxSlowCalls;
            await ((Task)call).WaitAsync(mayMoveOn ? SlowCall : Timeout.InfiniteTimeSpan, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (call.IsCompleted && await call is { } answer)
            {
                Learn(operation, answer);
                member = _random.Next(CallsPerServer) == 0 ? recorder.After(member) : member;
                await Task.Delay(_pause, CancellationToken.None);
            }
            else
            {
                (_lease, _held, member) = (0, null, recorder.After(member));
                slow.Add(call);
            }

            slow.RemoveAll(static call => call.IsCompletedSuccessfully);
        }

        await Task.WhenAll(slow);
    }

    private static string Key(int number) => $"key-{number}";

    private Operation Next()
    {
        var key = Key(_random.Next(KeyCount));
        if (_held is not null && _random.Next(4) == 0)
        {
            return new Operation.Unlock(_held);
        }

        switch (_random.Next(200))
        {
            case < 16:
                return new Operation.Write(["counter"], SmallValue()) { ReadsVersion = true };
            case < 64:
                return new Operation.Write([key], Value(scenario.MaxValueBytes));
            case < 70 when administrator.User is { } user:
                return new Operation.Write([Administrator.RestrictedKey(_random)], SmallValue(), User: user);
            case < 76 when administrator.User is { } user:
                return new Operation.Read(Administrator.RestrictedKey(_random), User: user);
            case < 90:
                var first = _random.Next(KeyCount - 1);
                return new Operation.Write([Key(first), Key(first + 1)], Value(scenario.MaxValueBytes / 2));
            case < 114:
                return new Operation.Write([key], Value(scenario.MaxValueBytes), IfModRevision: _modRevisions.GetValueOrDefault(key));
            case < 118 when scenario.Has(Feature.RangeDeletions):
                // The checker of deletions needs ranges that do not overlap.
                var start = _random.Next(2) * KeyCount / 2;
                return new Operation.Delete(Key(start), End: Key(start + (KeyCount / 2)));
            case < 126:
                return new Operation.Delete(key);
            case < 160:
                return new Operation.Read(key);
            case < 166:
                return new Operation.Read(Key(0)) { End = "m" };
            case < 174:
                return new Operation.Read(key, IsSerializable: true);
            case < 182:
                var past = new Operation.Read(key, Revision: Math.Max(1, _newest - _random.Next(RevisionsBack)));
                return _random.Next(4) == 0 ? past with { End = "m" } : past;
            case < 183:
                return new Operation.Compact(Math.Max(1, log.LastRevision - _random.Next(RevisionsBack)));
            case < 186 when _lease != 0:
                return new Operation.Write([$"leased-{_lease:x}"], SmallValue(), _lease);
            case < 190 when _lease != 0 && _held is null && caller.Number < LockingClients:
                return new Operation.Lock($"lock-{_random.Next(Locks)}", _lease);
            case < 192 when _lease != 0 && scenario.Has(Feature.Revocations):
                return new Operation.Revoke(_lease);
            case < 199 when _lease != 0:
                return new Operation.Renew(_lease, Ttl);
            default:
                // The previous lease expires by itself.
                (_lease, _held) = (_random.NextInt64(1, long.MaxValue), null);
                return new Operation.Renew(_lease, Ttl);
        }
    }

    private string SmallValue() => NewValue(caller, 10);

    // One value in ten has a size that is uniform in its logarithm.
    private string Value(int maxBytes) =>
        _random.Next(10) == 0 ? NewValue(caller, (int)(10 * Math.Pow(maxBytes / 10.0, _random.NextDouble()))) : SmallValue();

    private void Learn(Operation operation, Answer answer)
    {
        _newest = Math.Max(_newest, answer.Revision);
        switch (operation)
        {
            case Operation.Write { Lease: 0 } write when answer.HasSucceeded:
                _modRevisions[write.Keys[0]] = answer.Revision;
                break;
            case Operation.Revoke:
            case Operation.Renew when !answer.HasSucceeded:
                (_lease, _held) = (0, null);
                break;
            case Operation.Lock wanted:
                _held = wanted;
                break;
            case Operation.Unlock:
                _held = null;
                break;
            case Operation.Read { Key: { } key, End: null, Revision: null }:
                _modRevisions[key] = answer.Pairs.Count == 0 ? 0 : answer.Pairs[0].ModRevision;
                break;
        }
    }
}
