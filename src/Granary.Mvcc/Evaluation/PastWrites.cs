using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Keys;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>Rebuilds the response to a committed write from history.</summary>
public static class PastWrites
{
    /// <summary>Returns an evaluation in which the put, deletion or txn that created a revision has its original response.</summary>
    /// <remarks>The log order is a serial order, so the write saw the revision before its own. It has passed all checks.</remarks>
    /// <param name="view">A state that has the revision, and no compaction from after it.</param>
    public static BatchEvaluation Before(long revision, IKeyspaceView view) => new(new PastView(view, revision - 1));

    private sealed class PastView(IKeyspaceView view, long past) : IKeyspaceView
    {
        public long Revision => past;

        public long CompactedRevision => view.CompactedRevision;

        public AuthState Auth => view.Auth;

        public bool HasAlarm(AlarmType kind) => false;

        public bool HasLease(long id) => true;

        public KeyValue? Find(ByteString key, long revision) => view.Find(key, revision);

        public IKeyValueCursor Scan(KeyRange keys, long revision) => view.Scan(keys, revision);

        public IReadOnlyList<ByteString> AttachedKeys(long lease, int max) => throw NoHistory();

        public ByteString? NextAttached(long lease, ByteString from) => throw NoHistory();

        public bool HasVeryManyAttached(long lease) => throw NoHistory();

        public AttachedCount CountAttached(long lease, CancellationToken cancellationToken) => throw NoHistory();

        private static NotSupportedException NoHistory() => new("Leases have no history.");
    }
}
