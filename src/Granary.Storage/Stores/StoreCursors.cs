using Granary.Mvcc.Evaluation;

namespace Granary.Storage.Stores;

internal static class StoreCursors
{
    /// <summary>Goes on through all pauses that follow a move; false if the cursor has no more entries.</summary>
    public static bool IsOnEntry(this IStoreCursor cursor, CursorMove move)
    {
        while (move == CursorMove.Paused)
        {
            move = cursor.TryMoveNext();
        }

        return move == CursorMove.Pair;
    }
}
