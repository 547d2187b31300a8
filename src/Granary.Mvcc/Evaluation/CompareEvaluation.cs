using Granary.Mvcc.Keys;
using Granary.Protos;
using CompareResult = Granary.Protos.Compare.Types.CompareResult;
using CompareTarget = Granary.Protos.Compare.Types.CompareTarget;

namespace Granary.Mvcc.Evaluation;

/// <summary>Evaluates a txn's comparisons on the state before the txn.</summary>
internal static class CompareEvaluation
{
    private static readonly KeyValue Missing = new();

    /// <param name="compare">One comparison. With a range it must hold for every key, and an empty range counts as one missing key.</param>
    /// <param name="view">The state before the txn.</param>
    /// <param name="onRevisionRead">Called for each key-value whose revision the result depends on.</param>
    /// <param name="cancellationToken">Cancels the scan of a long range.</param>
    public static bool Holds(Compare compare, IKeyspaceView view, Action<KeyValue>? onRevisionRead, CancellationToken cancellationToken)
    {
        var keys = new KeyRange(compare.Key, compare.RangeEnd);
        if (keys.IsSingleKey)
        {
            return Holds(compare, view.Find(compare.Key, view.Revision), onRevisionRead);
        }

        if (keys.IsEmpty)
        {
            return Holds(compare, null, onRevisionRead);
        }

        using var cursor = view.Scan(keys, view.Revision);
        var any = false;
        for (var seen = 0; cursor.MoveNext(cancellationToken); seen++)
        {
            if (seen % 1024 == 1023)
            {
                cancellationToken.ThrowIfCancellationRequested();
            }

            any = true;
            if (!Holds(compare, cursor.Read(compare.Target == CompareTarget.Value), onRevisionRead))
            {
                return false;
            }
        }

        return any || Holds(compare, null, onRevisionRead);
    }

    private static bool Holds(Compare compare, KeyValue? keyValue, Action<KeyValue>? onRevisionRead)
    {
        if (keyValue is null)
        {
            if (compare.Target == CompareTarget.Value)
            {
                return false;
            }

            keyValue = Missing;
        }
        else if (compare.Target is CompareTarget.Create or CompareTarget.Mod)
        {
            onRevisionRead?.Invoke(keyValue);
        }

        // As in etcd, an unknown target compares as equal, and a comparison with an unknown result operator holds.
        var order = compare.Target switch
        {
            CompareTarget.Version => keyValue.Version.CompareTo(compare.Version),
            CompareTarget.Create => keyValue.CreateRevision.CompareTo(compare.CreateRevision),
            CompareTarget.Mod => keyValue.ModRevision.CompareTo(compare.ModRevision),
            CompareTarget.Value => KeyRange.Compare(keyValue.Value, compare.Value),
            CompareTarget.Lease => keyValue.Lease.CompareTo(compare.Lease),
            _ => 0,
        };
        return compare.Result switch
        {
            CompareResult.Equal => order == 0,
            CompareResult.NotEqual => order != 0,
            CompareResult.Greater => order > 0,
            CompareResult.Less => order < 0,
            _ => true,
        };
    }
}
