using System.Globalization;
using System.Text;

namespace Granary.Nemesis.Tests.Histories;

/// <summary>The clients' calls and observations of one store, from its first revision to its last.</summary>
/// <param name="Calls">Every call, in any order.</param>
/// <param name="Log">Every event from the first revision on, as a watcher received them. This defines the order of the writes.</param>
/// <param name="Watchers">The watch streams of the run, and the final ones that read the retained history.</param>
/// <param name="Final">The final key-values.</param>
internal sealed record History(
    IReadOnlyList<Call> Calls, IReadOnlyList<Change> Log, IReadOnlyList<Watcher> Watchers, IReadOnlyList<Pair> Final)
{
    /// <summary>The history that auto-compaction keeps; null if it is off.</summary>
    public TimeSpan? Retention { get; init; }
}

/// <summary>One call. Times are on one monotonic clock.</summary>
/// <param name="Client">The calling client.</param>
/// <param name="Operation">The request.</param>
/// <param name="Start">A time before the request was sent.</param>
/// <param name="End">A time after the response arrived.</param>
/// <param name="Answer">
/// Null if the call got no response or an error. It may then have taken effect, may take effect later, or may never.
/// </param>
internal sealed record Call(int Client, Operation Operation, TimeSpan Start, TimeSpan End, Answer? Answer)
{
    /// <summary>The endpoint of the member that was called.</summary>
    public string Member { get; init; } = "";

    /// <summary>Why there is no response.</summary>
    public Failure? Failure { get; init; }

    /// <summary>When the response or the error arrived.</summary>
    public TimeSpan Finished => Failure?.Time ?? End;
}

/// <summary>A request to the store.</summary>
internal abstract record Operation
{
    /// <summary>Atomically writes a unique value to one or more keys.</summary>
    /// <param name="Keys">Usually one.</param>
    /// <param name="Value">Never written by another call.</param>
    /// <param name="Lease">The lease that the keys are attached to; 0 is none.</param>
    /// <param name="IfModRevision">
    /// The mod revision that the first key must have: 0 if the key must not exist, null for an unconditional write.
    /// </param>
    /// <param name="User">The calling user; null for root.</param>
    public sealed record Write(IReadOnlyList<string> Keys, string Value, long Lease = 0, long? IfModRevision = null, string? User = null) : Operation
    {
        /// <summary>Whether the same txn reads the version of the first key, which must never be deleted.</summary>
        public bool ReadsVersion { get; init; }

        public override string ToString() =>
            $"Write {string.Join(',', Keys.Take(2))}{(Keys.Count > 2 ? ",..." : "")}={Value}{(Lease == 0 ? "" : $" lease {Lease}")}" +
            $"{(IfModRevision is { } revision ? $" if {revision}" : "")}{(User is null ? "" : $" by {User}")}";
    }

    /// <summary>Deletes a key, or a range. Two ranges are either equal or disjoint.</summary>
    public sealed record Delete(string Key, string? End = null) : Operation
    {
        public bool Covers(string key) =>
            End is null ? key == Key : string.CompareOrdinal(key, Key) >= 0 && string.CompareOrdinal(key, End) < 0;
    }

    /// <param name="Key">Null reads all.</param>
    /// <param name="IsSerializable">Whether a stale state is acceptable.</param>
    /// <param name="Revision">The revision to read, which the client has seen in a response; null for the latest.</param>
    /// <param name="User">The calling user; null for root.</param>
    public sealed record Read(string? Key, bool IsSerializable = false, long? Revision = null, string? User = null) : Operation
    {
        /// <summary>The exclusive end of a range; null for one key.</summary>
        public string? End { get; init; }
    }

    /// <summary>Compacts the history before a revision.</summary>
    public sealed record Compact(long Revision) : Operation;

    /// <summary>Waits for an exclusive lock. The holder is the oldest key under the name.</summary>
    public sealed record Lock(string Name, long Lease) : Operation
    {
        /// <summary>The key of the waiter or holder.</summary>
        public string Key => string.Create(CultureInfo.InvariantCulture, $"{Name}/{Lease:x}");
    }

    public sealed record Unlock(Lock Held) : Operation;

    /// <summary>Grants a lease, or renews it.</summary>
    public sealed record Renew(long Lease, TimeSpan Ttl) : Operation;

    public sealed record Revoke(long Lease) : Operation;

    /// <summary>Grants or revokes a user's access to the keys that all users share. A new user has no access.</summary>
    public sealed record Permit(string User, bool IsPermitted) : Operation;

    /// <summary>The restricted user on whose behalf the operation reads or writes; null if there is none.</summary>
    public string? RestrictedUser => this switch { Write write => write.User, Read read => read.User, _ => null };

    /// <summary>The lease that the operation needs; 0 if there is none.</summary>
    public long UsedLease => this switch
    {
        Write write => write.Lease,
        Lock wanted => wanted.Lease,
        Renew renew => renew.Lease,
        Revoke revoke => revoke.Lease,
        _ => 0,
    };

    // Keeps the computed properties out of messages.
    protected virtual bool PrintMembers(StringBuilder builder) => false;
}

/// <param name="Revision">The revision in the response header.</param>
/// <param name="HasSucceeded">
/// For a write: its condition held. For a deletion: the key existed. For a renewal: the lease existed. For a read or a compaction: its
/// revision was not compacted. For a restricted user's request: it was permitted. In the last two cases, a failure has no header.
/// </param>
/// <param name="Pairs">The key-values that were read.</param>
internal sealed record Answer(long Revision, bool HasSucceeded, IReadOnlyList<Pair> Pairs)
{
    /// <summary>The key-values that a write or a deletion replaced; null if they were not requested.</summary>
    public IReadOnlyList<Pair>? Previous { get; init; }

    /// <summary>The version of the key after a write that reads it.</summary>
    public long Version { get; init; }

    /// <summary>The term in the response header; 0 if the protocol has none.</summary>
    public ulong Term { get; init; }

    public override string ToString() => $"{(HasSucceeded ? "yes" : "no")} at {Revision}: {string.Join(", ", Pairs)}";
}

internal sealed record Pair(string Key, string Value, long ModRevision);

/// <param name="Revision">The revision of the change.</param>
/// <param name="Key">The key that changed.</param>
/// <param name="Value">The new value; null for a deletion.</param>
/// <param name="Previous">The previous value; null if the key did not exist.</param>
internal sealed record Change(long Revision, string Key, string? Value, string? Previous);

/// <summary>One watch stream.</summary>
/// <param name="Name">The name used in messages.</param>
/// <param name="Start">The first revision that it asked for.</param>
/// <param name="Responses">The events, grouped by response. No response is empty.</param>
internal sealed record Watcher(string Name, long Start, IReadOnlyList<IReadOnlyList<Change>> Responses)
{
    /// <summary>The key that it watched, without previous values; null for all keys, with them.</summary>
    public string? Key { get; init; }

    public string Member { get; init; } = "";

    /// <summary>Whether the client paused between responses.</summary>
    public bool IsSlow { get; init; }

    public TimeSpan Opened { get; init; }

    public TimeSpan Closed { get; init; }

    /// <summary>When each response arrived.</summary>
    public IReadOnlyList<TimeSpan> Arrivals { get; init; } = [];

    /// <summary>The error that ended the stream; null if the client or a compaction ended it.</summary>
    public Failure? Failure { get; init; }
}
