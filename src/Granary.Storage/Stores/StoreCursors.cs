using Granary.Mvcc.Evaluation;

namespace Granary.Storage.Stores;

internal static class StoreCursors
{
    /// <summary>Resumes a move until it is no longer paused; false if the cursor has no more entries.</summary>
    public static bool IsOnEntry(this IStoreCursor cursor, CursorMove move)
    {
        while (move == CursorMove.Paused)
        {
            move = cursor.TryMoveNext();
        }

        return move == CursorMove.KeyValue;
    }
}
