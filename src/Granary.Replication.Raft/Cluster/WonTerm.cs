using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Cluster;

/// <summary>A term that this member has won. It serves clients only if its role loop claims the term; otherwise it hands leadership over.</summary>
/// <param name="term">The term.</param>
/// <param name="startIndex">An entry of the term that precedes all its records.</param>
/// <param name="clock">Measures its age.</param>
internal sealed class WonTerm(RaftTerm term, RaftIndex startIndex, TimeProvider clock)
{
    private readonly long _wonAt = clock.GetTimestamp();
    private readonly TaskCompletionSource<ulong> _preferred = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _state;

    private enum State
    {
        Free,
        Claimed,
        Released,
    }

    public RaftTerm Term => term;

    public RaftIndex StartIndex => startIndex;

    public TimeSpan Age => clock.GetElapsedTime(_wonAt);

    public Task<ulong> PreferredSuccessor => _preferred.Task;

    /// <summary>Whether a caller outside the engine has chosen the successor. It is set before the term ends.</summary>
    public bool IsTransferredOnRequest { get; set; }

    public bool IsFree => Volatile.Read(ref _state) == (int)State.Free;

    public bool IsReleased => Volatile.Read(ref _state) == (int)State.Released;

    /// <summary>A term can be claimed only once, because its number names the leader's grains.</summary>
    public bool TryClaim() => Interlocked.CompareExchange(ref _state, (int)State.Claimed, (int)State.Free) == (int)State.Free;

    public void Release() => Volatile.Write(ref _state, (int)State.Released);

    /// <summary>Asks the role loop to finish its writes, and to transfer leadership.</summary>
    public void Prefer(ulong successor) => _preferred.TrySetResult(successor);
}
