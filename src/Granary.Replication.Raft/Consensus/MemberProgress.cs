using System.Collections.Concurrent;
using Granary.Replication.Raft.Log;
using Granary.Replication.Roles;

namespace Granary.Replication.Raft.Consensus;

/// <summary>What the other members have acknowledged to this one. It is thread-safe.</summary>
internal sealed class MemberProgress
{
    // A route may become longer without a failure. The estimate at most doubles in this time, so one slow request changes little.
    private static readonly TimeSpan RoundTripLifetime = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<ulong, Progress> _members = new();

    public void Record(ulong member, RaftRequest request, RaftResponse response, TimeSpan duration)
    {
        var progress = _members.GetOrAdd(member, static _ => new Progress());
        progress.Responded.Mark();
        var hadFailed = progress.HasFailed;
        progress.HasFailed = false;
        var index = request switch
        {
            RaftRequest.Append append => append.PreviousIndex + append.Entries.Count,
            RaftRequest.Snapshot snapshot => snapshot.Base.Index,
            _ => 0,
        };
        lock (progress)
        {
            if (hadFailed || duration < progress.RoundTrip || !progress.Measured.IsWithin(RoundTripLifetime))
            {
                progress.RoundTrip = hadFailed || duration / 2 < progress.RoundTrip ? duration : 2 * progress.RoundTrip;
                progress.Measured.Mark();
            }

            if (response.IsAccepted && index > 0 && (request.Term, index).CompareTo(progress.Match) > 0)
            {
                progress.Match = (request.Term, index);
            }
        }
    }

    public RaftIndex MatchOf(ulong member, TermNumber term)
    {
        if (!_members.TryGetValue(member, out var progress))
        {
            return 0;
        }

        lock (progress)
        {
            return progress.Match.Term == term ? progress.Match.Index : 0;
        }
    }

    /// <summary>The shortest time of a recent request; null if none has succeeded since the last failure.</summary>
    public TimeSpan? RoundTripOf(ulong member)
    {
        if (!_members.TryGetValue(member, out var progress) || progress.HasFailed)
        {
            return null;
        }

        lock (progress)
        {
            return progress.RoundTrip == TimeSpan.MaxValue ? null : progress.RoundTrip;
        }
    }

    public bool HasResponded(ulong member, TimeSpan within) => _members.TryGetValue(member, out var progress) && progress.Responded.IsWithin(within);

    public void RecordFailure(ulong member) => _members.GetOrAdd(member, static _ => new Progress()).HasFailed = true;

    /// <summary>Whether the last request to a member has failed.</summary>
    public bool HasFailed(ulong member) => _members.TryGetValue(member, out var progress) && progress.HasFailed;

    private sealed class Progress
    {
        public volatile bool HasFailed;

        public LastSeen Responded { get; } = new();

        public LastSeen Measured { get; } = new();

        public (TermNumber Term, RaftIndex Index) Match { get; set; }

        public TimeSpan RoundTrip { get; set; } = TimeSpan.MaxValue;
    }
}
