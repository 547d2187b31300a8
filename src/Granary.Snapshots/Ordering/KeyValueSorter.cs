using Granary.Storage.Replicas.Versions;

namespace Granary.Snapshots.Ordering;

/// <summary>
/// Accepts versions in any order, and stores them in runs that are sorted by revision and sub-revision.
/// </summary>
internal sealed class KeyValueSorter(TemporarySpace space, int spoolBytes) : IDisposable
{
    private readonly Spool _data = new(space, spoolBytes);
    private readonly Spool _index = new(space, spoolBytes / 4);
    private RunBuffer? _buffer;

    public List<SortedRun> Runs { get; } = [];

    /// <param name="runBytes">How much is sorted in memory.</param>
    public void Begin(int runBytes) => _buffer = new RunBuffer(runBytes);

    /// <param name="key">The key.</param>
    /// <param name="stored">The version in the encoding of <see cref="KeyValueCodec"/>.</param>
    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored)
    {
        var keyValue = KeyValueWire.FromStored(key, stored, out var sub);
        var bytes = keyValue.Size();
        if (!_buffer!.HasSpaceFor(bytes) && !_buffer.IsEmpty)
        {
            Runs.Add(_buffer.Spill(_data, _index));
        }

        keyValue.Write(_buffer.Add(keyValue.ModRevision, sub, bytes));
    }

    /// <summary>Spills the last run. Call it after the last version has been added.</summary>
    public void Complete()
    {
        if (!_buffer!.IsEmpty)
        {
            Runs.Add(_buffer.Spill(_data, _index));
        }

        _buffer = null;
    }

    public void Dispose()
    {
        _data.Dispose();
        _index.Dispose();
    }
}
