using Granary.Storage.Stores;
using Granary.TestSupport;

namespace Granary.Replication.Tests.Commits;

/// <summary>An in-memory store that rejects writes while the test marks its disk as full.</summary>
internal sealed class FillingStore : DelegatingStore
{
    private int _refusals;

    public volatile bool IsFull;

    /// <summary>There is space for writes, but not for a flush.</summary>
    public volatile bool CannotFlush;

    public int Refusals => Volatile.Read(ref _refusals);

    public override void Write(IStoreBatch batch)
    {
        RefuseIf(IsFull);
        base.Write(batch);
    }

    public override void Flush()
    {
        RefuseIf(IsFull || CannotFlush);
        base.Flush();
    }

    private void RefuseIf(bool isFull)
    {
        if (isFull)
        {
            Interlocked.Increment(ref _refusals);
            throw new StoreFullException("nowhere", new IOException("No space left on device"));
        }
    }
}
