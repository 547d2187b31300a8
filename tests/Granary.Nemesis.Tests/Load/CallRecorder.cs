using System.Collections.Concurrent;
using Granary.Nemesis.Tests.Histories;
using Grpc.Core;

namespace Granary.Nemesis.Tests.Load;

/// <summary>Makes the clients' calls at the members that they choose, and records each with its outcome. It is thread-safe.</summary>
internal sealed class CallRecorder(IReadOnlyList<MemberConnection> members, Requests requests, SizeModel size, Journal journal)
{
    /// <summary>The pause after a failure.</summary>
    public static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(150);

    // After this time a client leaves its call running and moves on. Otherwise all clients would soon wait at a member that is cut off.
    public static readonly TimeSpan SlowCall = TimeSpan.FromMilliseconds(300);

    // All stores share it, so that a value that crosses to another store is one that no client of that store has written.
    private static int _values;

    private readonly ConcurrentBag<Call> _calls = [];
    private readonly TimeSpan[] _unavailableAt = new TimeSpan[members.Count];
    private int _writes;

    public IReadOnlyList<Call> Calls => [.. _calls];

    public IReadOnlyList<MemberConnection> Members => members;

    /// <summary>The number of writes that were acknowledged so far.</summary>
    public int AcknowledgedWrites => Volatile.Read(ref _writes);

    /// <summary>Returns the name of a value that no other call writes.</summary>
    public static string NewValue(Caller caller, int bytes) => Payload.Name(caller.Number, Interlocked.Increment(ref _values), bytes);

    /// <summary>Returns null if there was no response, or if the operation is a write that has to wait for a compaction.</summary>
    public async Task<Answer?> Do(Caller caller, Operation operation, int member)
    {
        var bytes = operation is Operation.Write write ? write.Keys.Sum(key => SizeModel.BytesOf(key, write.Value)) : 0;
        if (!size.TryReserve(bytes))
        {
            await Task.Delay(RetryPause);
            return null;
        }

        var (start, endpoint) = (journal.Now, members[member].Endpoint);
        try
        {
            var answer = await requests.Send(members[member], caller, operation);
            _calls.Add(new Call(caller.Number, operation, start, journal.Now, answer) { Member = endpoint });
            Interlocked.Add(ref _writes, operation is Operation.Write && answer.HasSucceeded ? 1 : 0);
            if (operation is Operation.Compact compact)
            {
                size.Compact(compact.Revision);
            }

            return answer;
        }
        catch (RpcException exception)
        {
            var failure = new Failure(endpoint, journal.Now, exception.StatusCode, exception.Status.Detail);
            _calls.Add(new Call(caller.Number, operation, start, TimeSpan.MaxValue, Answer: null) { Member = endpoint, Failure = failure });
            _unavailableAt[member] = failure.Kind == FailureKind.Unavailable ? failure.Time : default;
            await Task.Delay(RetryPause);
            return null;
        }
        finally
        {
            size.Release(bytes);
        }
    }

    /// <summary>The next member. It skips those whose connections have just failed, so that the load on the others continues.</summary>
    public int After(int member) => Enumerable.Range(member + 1, members.Count).Select(next => next % members.Count)
        .MinBy(next => journal.Now - _unavailableAt[next] < SlowCall);
}
