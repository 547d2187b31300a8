using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Keys;
using Granary.Mvcc.Limits;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>One consistent state of the keyspace with its whole uncompacted history.</summary>
public interface IKeyspaceView
{
    /// <summary>The store's revision in this state.</summary>
    long Revision { get; }

    /// <summary>The revision of the last compaction, or -1 when there was none.</summary>
    long CompactedRevision { get; }

    /// <summary>Whether an alarm of this kind is active in this state.</summary>
    bool HasAlarm(AlarmType kind);

    /// <summary>Users, roles and whether authentication is on, in this state.</summary>
    AuthState Auth { get; }

    /// <summary>The limits in this state.</summary>
    LimitSet Limits => LimitSet.Empty;

    /// <summary>The usage of a prefix that has a quota, in this state or a later one. Null while it is being counted.</summary>
    QuotaUsage? UsageOf(ByteString prefix) => null;

    /// <summary>Whether a lease exists in this state.</summary>
    bool HasLease(long id);

    /// <summary>The keys attached to a lease in this state, in key order, the first <paramref name="max"/> of them.</summary>
    IReadOnlyList<ByteString> AttachedKeys(long lease, int max = int.MaxValue);

    /// <summary>
    /// The first key at or after <paramref name="from"/> that is attached to a lease in this state, or null. Right after a large deletion, it
    /// may be one of the deleted keys.
    /// </summary>
    ByteString? NextAttached(long lease, ByteString from);

    /// <summary>Whether finding a lease's keys is slow, because it has very many or the store still holds very many deleted ones.</summary>
    bool HasVeryManyAttached(long lease);

    /// <summary>How many keys are attached to a lease in this state, and which range they are in.</summary>
    AttachedCount CountAttached(long lease, CancellationToken cancellationToken);

    /// <summary>The version of <paramref name="key"/> at <paramref name="revision"/>, or null. The caller must not modify it.</summary>
    KeyValue? Find(ByteString key, long revision);

    /// <summary>The key-values in <paramref name="keys"/> at <paramref name="revision"/>, in key order.</summary>
    IKeyValueCursor Scan(KeyRange keys, long revision);

    /// <summary>How many keys there are at <paramref name="revision"/>, as far as that is known without a scan.</summary>
    KeyCount Counted(KeyRange keys, long revision) => new(0, [keys]);

    /// <summary>Estimates a key of a range from which on it has at least <paramref name="count"/> keys. The start means unknown.</summary>
    ByteString StartOfLast(KeyRange keys, long count) => keys.Start;

    /// <summary>
    /// Receives the counts from a scan of <paramref name="keys"/> at <paramref name="revision"/>, to cache them for later requests.
    /// </summary>
    void Remember(KeyRange keys, long revision, IReadOnlyList<CountedPart> parts)
    {
    }
}
