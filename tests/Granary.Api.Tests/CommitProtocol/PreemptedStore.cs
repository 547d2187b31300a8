using Granary.Storage.Stores;
using Granary.TestSupport;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>A store in memory that lets the waiting writes run in the middle of a publication, as other threads would.</summary>
/// <remarks>
/// The replica writes to its store just before it replaces the published view, and releases the old view's snapshot just after.
/// </remarks>
/// <param name="preempt">Runs at those two points.</param>
internal sealed class PreemptedStore(Action preempt) : DelegatingStore
{
    private bool _isPreemptible;

    /// <summary>Runs work of the replica's applying thread. No other work is preempted.</summary>
    public void RunPreemptibly(Action apply)
    {
        _isPreemptible = true;
        apply();
        _isPreemptible = false;
    }

    public override void Write(IStoreBatch batch)
    {
        Preempt();
        base.Write(batch);
    }

    public override IStoreSnapshot Snapshot() => new ObservedSnapshot(base.Snapshot(), this);

    private void Preempt()
    {
        if (_isPreemptible)
        {
            _isPreemptible = false;
            preempt();
            _isPreemptible = true;
        }
    }

    private sealed class ObservedSnapshot(IStoreSnapshot snapshot, PreemptedStore store) : DelegatingSnapshot(snapshot)
    {
        public override void Dispose()
        {
            base.Dispose();
            store.Preempt();
        }
    }
}
