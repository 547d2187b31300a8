namespace Granary.Mvcc.Evaluation;

/// <summary>
/// A batch's read set and write set of leases: the state outside its own range that its outcomes depend on, and its changes to that state.
/// The batch conflicts if anything in the read set has changed since its evaluation.
/// </summary>
public sealed class LeaseReadWriteSet
{
    private static readonly IReadOnlySet<long> None = new HashSet<long>();

    private HashSet<long>? _read;
    private HashSet<long>? _keysRead;
    private HashSet<long>? _keysWritten;

    /// <summary>Leases whose existence an outcome depends on.</summary>
    public IReadOnlySet<long> Read => _read ?? None;

    /// <summary>Leases whose attached keys an outcome depends on.</summary>
    public IReadOnlySet<long> KeysRead => _keysRead ?? None;

    /// <summary>Leases to which the batch attaches keys, or from which it detaches some.</summary>
    public IReadOnlySet<long> KeysWritten => _keysWritten ?? None;

    public bool IsEmpty => _read is null && _keysRead is null && _keysWritten is null;

    internal void AddRead(long lease) => (_read ??= []).Add(lease);

    internal void AddKeysRead(long lease) => (_keysRead ??= []).Add(lease);

    internal void AddKeysWritten(long lease)
    {
        if (lease != 0)
        {
            (_keysWritten ??= []).Add(lease);
        }
    }
}
