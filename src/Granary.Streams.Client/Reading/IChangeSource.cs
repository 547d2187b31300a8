using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Protos;

namespace Granary.Streams.Reading;

/// <summary>Where the deliveries read the store and its changes. What it returns may lag behind the store.</summary>
internal interface IChangeSource
{
    /// <summary>The latest revision that this source knows of.</summary>
    long Revision { get; }

    /// <summary>The latest compaction that this source knows of.</summary>
    long CompactedRevision { get; }

    /// <summary>The last revision that may have changed a key that is not reserved.</summary>
    long LastUserRevision { get; }

    /// <summary>Opens a cursor at the start of a revision, which may be compacted or in the future.</summary>
    /// <param name="scanFrom">A later revision, if the stream has nothing but <paramref name="first"/> before it.</param>
    /// <param name="within">
    /// The range of an implicit subscription, whose cursors should share their reads. Its own cursor is always read promptly.
    /// </param>
    IStreamCursor Open(KeyRange keys, long from, long? scanFrom = null, StreamItem? first = null, KeyRange? within = null);

    /// <summary>Whether a revision that has deleted a key is known not to have put it again.</summary>
    bool IsOnlyDeleted(ByteString key, long revision);

    /// <summary>Returns a checkpoint's key-value without waiting for the store, or null if this source has none.</summary>
    KeyValue? Find(KeyRange key);

    /// <summary>Returns all key-values of a range at one recent revision.</summary>
    Task<(List<KeyValue> Pairs, long Revision)> ReadAll(KeyRange keys, CancellationToken cancellationToken);

    /// <summary>Returns the first keys of a range, without values, as of a revision. If that is compacted, uses a later one.</summary>
    Task<List<KeyValue>> ReadKeys(KeyRange keys, long revision, int limit, CancellationToken cancellationToken);
}
