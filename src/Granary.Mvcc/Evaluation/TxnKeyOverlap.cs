using Google.Protobuf;
using Google.Protobuf.Collections;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>
/// Enforces that a txn puts a key at most once, and never together with a deletion of it at the same level. Like etcd, it compares plain
/// byte intervals: an open-ended deletion (<c>range_end</c> of one zero byte) is an inverted interval and overlaps nothing.
/// </summary>
internal static class TxnKeyOverlap
{
    public static EtcdError? Check(TxnRequest request) =>
        CheckBranch(request.Success, out _) ?? CheckBranch(request.Failure, out _);

    private static EtcdError? CheckBranch(RepeatedField<RequestOp> branch, out Touched touched)
    {
        touched = new Touched();
        foreach (var op in branch)
        {
            if (op.RequestCase == RequestOp.RequestOneofCase.RequestDeleteRange)
            {
                touched.AddDelete(new KeyRange(op.RequestDeleteRange.Key, op.RequestDeleteRange.RangeEnd));
            }
        }

        foreach (var op in branch)
        {
            if (op.RequestCase == RequestOp.RequestOneofCase.RequestTxn && CheckNested(op.RequestTxn, touched) is { } error)
            {
                return error;
            }
        }

        foreach (var op in branch)
        {
            if (op.RequestCase == RequestOp.RequestOneofCase.RequestPut && !touched.AddPut(op.RequestPut.Key))
            {
                return EtcdError.DuplicateKey;
            }
        }

        return null;
    }

    private static EtcdError? CheckNested(TxnRequest nested, Touched outer)
    {
        if (CheckBranch(nested.Success, out var success) is { } inSuccess)
        {
            return inSuccess;
        }

        if (CheckBranch(nested.Failure, out var failure) is { } inFailure)
        {
            return inFailure;
        }

        // Only one of the two branches runs, so the same key may be put in both.
        if (outer.Overlaps(success) || outer.Overlaps(failure))
        {
            return EtcdError.DuplicateKey;
        }

        outer.TakeOver(success);
        outer.TakeOver(failure);
        return null;
    }

    /// <summary>The keys that a branch puts and the ranges that it deletes.</summary>
    private sealed class Touched
    {
        private HashSet<ByteString> _puts = new(KeyComparer.Instance);
        private List<KeyRange> _deletes = [];
        private KeyRangeIndex<Touched> _deleted = new();

        public void AddDelete(KeyRange keys)
        {
            if (keys.IsOpenEnded || keys.IsEmpty)
            {
                return;
            }

            var before = _deleted.Count;
            _deleted.GetOrAdd(keys, () => this);
            if (_deleted.Count > before)
            {
                _deletes.Add(keys);
            }
        }

        public bool AddPut(ByteString key) => !_deleted.Contains(key) && _puts.Add(key);

        /// <summary>Whether a nested branch puts what is put or deleted here.</summary>
        public bool Overlaps(Touched nested) =>
            (_deletes.Count > 0 && nested._puts.Any(_deleted.Contains))
            || (_puts.Count < nested._puts.Count ? nested._puts.Overlaps(_puts) : _puts.Overlaps(nested._puts));

        /// <summary>
        /// Merges in the keys of a nested branch, which is unusable afterwards. The smaller set is added to the larger, so deep nesting is cheap.
        /// </summary>
        public void TakeOver(Touched nested)
        {
            if (_puts.Count < nested._puts.Count)
            {
                (_puts, nested._puts) = (nested._puts, _puts);
            }

            if (_deletes.Count < nested._deletes.Count)
            {
                (_deletes, _deleted, nested._deletes, nested._deleted) = (nested._deletes, nested._deleted, _deletes, _deleted);
            }

            _puts.UnionWith(nested._puts);
            nested._deletes.ForEach(AddDelete);
        }
    }
}
