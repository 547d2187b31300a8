using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Storage.Replicas.Views;

namespace Granary.Storage.Replicas.Outcomes;

/// <summary>A write that was found in the log.</summary>
/// <param name="Index">The index of its record.</param>
/// <param name="Revision">The store's revision after it.</param>
/// <param name="View">A state that has the write and its history.</param>
public readonly record struct AppliedWrite(long Index, long Revision, ReplicaView View)
{
    /// <inheritdoc cref="BatchEvaluation.OnRead"/>
    public Action<long>? OnRead { get; init; }

    public ResponseHeader NewHeader() => new() { Revision = Revision };

    /// <inheritdoc cref="PastWrites.Before" path="/summary"/>
    public BatchEvaluation Replay()
    {
        var evaluation = PastWrites.Before(Revision, View);
        evaluation.OnRead = OnRead;
        return evaluation;
    }
}
