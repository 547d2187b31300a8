namespace Granary.Client.Connections;

/// <summary>Whether a call may be retried after its response is lost.</summary>
internal enum CallKind
{
    /// <summary>Changes nothing, so it is retried.</summary>
    Read,

    /// <summary>Idempotent, so it is retried.</summary>
    RepeatableWrite,

    /// <summary>Not idempotent and its outcome is unknown, so it is not retried.</summary>
    Write,
}
