namespace Granary.Mvcc.Evaluation;

/// <summary>The result of moving a cursor.</summary>
public enum CursorMove
{
    /// <summary>The cursor is on the next key-value.</summary>
    KeyValue,

    /// <summary>The cursor is past the last key-value.</summary>
    End,

    /// <summary>The budget ran out before a key-value was found. The next move continues from this position.</summary>
    Paused,
}
