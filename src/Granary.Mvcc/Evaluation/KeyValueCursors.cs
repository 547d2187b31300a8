namespace Granary.Mvcc.Evaluation;

/// <summary>Cursor moves that do not pause between two key-values, but can be canceled there.</summary>
public static class KeyValueCursors
{
    private const int EntriesPerCheck = 1024;

    /// <summary>Advances to the next key-value, however distant. Returns false after the last one.</summary>
    /// <exception cref="OperationCanceledException">The caller canceled the operation.</exception>
    public static bool MoveNext(this IKeyValueCursor cursor, CancellationToken cancellationToken)
    {
        while (true)
        {
            var budget = EntriesPerCheck;
            var move = cursor.MoveNext(ref budget);
            if (move != CursorMove.Paused)
            {
                return move == CursorMove.KeyValue;
            }

            cancellationToken.ThrowIfCancellationRequested();
        }
    }
}
