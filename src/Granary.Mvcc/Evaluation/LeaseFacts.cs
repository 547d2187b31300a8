namespace Granary.Mvcc.Evaluation;

/// <summary>
/// A batch's read set and write set of leases: the state outside its own range that its outcomes depend on, and its changes to that state.
/// The batch conflicts if anything in the read set has changed since its evaluation.
/// </summary>
public sealed class LeaseFacts
{
    private static readonly IReadOnlySet<long> None = new HashSet<long>();

    private HashSet<long>? _looked;
    private HashSet<long>? _read;
    private HashSet<long>? _touched;

    /// <summary>Leases whose existence an outcome depends on.</summary>
    public IReadOnlySet<long> Looked => _looked ?? None;

    /// <summary>Leases whose attached keys an outcome depends on.</summary>
    public IReadOnlySet<long> Read => _read ?? None;

    /// <summary>Leases to which the batch attaches keys, or from which it detaches some.</summary>
    public IReadOnlySet<long> Touched => _touched ?? None;

    public bool IsEmpty => _looked is null && _read is null && _touched is null;

    internal void NoteLooked(long lease) => (_looked ??= []).Add(lease);

    internal void NoteRead(long lease) => (_read ??= []).Add(lease);

    internal void NoteTouched(long lease)
    {
        if (lease != 0)
        {
            (_touched ??= []).Add(lease);
        }
    }
}
