using Granary.Storage.Binary;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas.Applying;

/// <summary>A replica's unpublished changes: a batch for the store, and the state that results from it. Only the applying thread uses it.</summary>
/// <remarks>
/// Every change runs between <see cref="BeginChange"/> and <see cref="EndChange"/>. A change that throws leaves the batch torn for good, because a batch
/// cannot be rolled back. A torn batch is never written, so the store always holds whole records.
/// </remarks>
internal sealed class StagedState : IDisposable
{
    private readonly ByteWriter _scratch = new();

    public StagedState(IStore store)
    {
        Batch = store.CreateBatch();
        using var snapshot = store.Snapshot();
        State = ReplicaState.Load(snapshot);
    }

    public IStoreBatch Batch { get; }

    /// <summary>The state after the last applied record. It is the same object as the published state if nothing is staged.</summary>
    public ReplicaState State { get; set; }

    /// <summary>Whether the range map has changed. It is stored only then.</summary>
    public bool RangesChanged { get; set; }

    /// <summary>Whether the alarms or peer URLs have changed. They are stored only then.</summary>
    public bool MembersChanged { get; set; }

    public bool IsTorn { get; private set; }

    public void BeginChange()
    {
        ThrowIfTorn();
        IsTorn = true;
    }

    public void EndChange() => IsTorn = false;

    /// <summary>Adds the state to the batch, which is then ready to be written.</summary>
    public void Seal()
    {
        ThrowIfTorn();
        State.Store(Batch, _scratch, RangesChanged, MembersChanged);
        RangesChanged = false;
        MembersChanged = false;
    }

    public void ThrowIfTorn()
    {
        if (IsTorn)
        {
            throw new InvalidOperationException($"Record {State.AppliedIndex} was only partially applied, so the replica accepts no further changes.");
        }
    }

    public void Dispose() => Batch.Dispose();
}
