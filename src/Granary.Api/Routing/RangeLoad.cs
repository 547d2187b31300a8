namespace Granary.Api.Routing;

/// <summary>Counts the requests of this member's clients to one key range, in plain integers that are read on demand.</summary>
internal sealed class RangeLoad
{
    private long _reads;
    private long _writes;

    public long Reads => Interlocked.Read(ref _reads);

    public long Writes => Interlocked.Read(ref _writes);

    public void CountRead() => Interlocked.Increment(ref _reads);

    public void CountWrite() => Interlocked.Increment(ref _writes);
}
