namespace Granary.Replication.Raft.Consensus.DotNext;

/// <summary>Counts this candidate's votes, because the library waits for every voter even after a majority has responded.</summary>
/// <remarks>The count only decides when to stop waiting. The library counts again, so a mistake here cannot win an election.</remarks>
internal sealed class Ballots
{
    private readonly Lock _gate = new();
    private readonly HashSet<ulong> _asked = [];
    private Ballot? _current;

    /// <summary>Returns the round to which a request belongs. The library asks each voter once per round.</summary>
    public Ballot Join(TermNumber term, bool isPreVote, ulong voter, int voters)
    {
        lock (_gate)
        {
            if (_current is null || _current.Round != (term, isPreVote) || _asked.Contains(voter))
            {
                _current = new Ballot((term, isPreVote), (voters / 2) + 1);
                _asked.Clear();
            }

            _asked.Add(voter);
            return _current;
        }
    }

    internal sealed class Ballot((TermNumber Term, bool IsPreVote) round, int quorum)
    {
        private readonly TaskCompletionSource _won = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private int _granted;

        public (TermNumber Term, bool IsPreVote) Round => round;

        public Task Won => _won.Task;

        public void Grant()
        {
            if (Interlocked.Increment(ref _granted) == quorum)
            {
                _won.SetResult();
            }
        }
    }
}
