using Granary.Mvcc.Policies;

namespace Granary.Settings;

/// <summary>The identity of a named store, and those of its settings that change while it is open.</summary>
internal sealed class NamedStore(ulong id, string name)
{
    public ulong Id => id;

    public string Name => name;

    /// <summary>Completed once the store admits clients, which a new one does only when its replicas have joined.</summary>
    public TaskCompletionSource Admitted { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Negative for no quota.</summary>
    public long QuotaBytes { get; set; }

    public AutoCompactionOptions AutoCompaction { get; set; } = new();
}
