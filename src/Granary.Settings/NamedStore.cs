using Granary.Mvcc.Policies;

namespace Granary.Settings;

/// <summary>The identity of a named store, and those of its settings that change while it is open.</summary>
internal sealed class NamedStore(ulong id, string name)
{
    public ulong Id => id;

    public string Name => name;

    /// <summary>Negative for no quota.</summary>
    public long QuotaBytes { get; set; }

    public AutoCompactionOptions AutoCompaction { get; set; } = new();
}
