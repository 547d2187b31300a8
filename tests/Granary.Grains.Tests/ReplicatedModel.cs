using Google.Protobuf;
using Granary.Model;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores.Memory;

namespace Granary.Grains.Tests;

/// <summary>A replica and the model, which receive the same writes, as from a log.</summary>
internal sealed class ReplicatedModel : IDisposable
{
    private readonly AppliedLog _log;
    private readonly int _listedDeletions;

    /// <param name="listedDeletions">A deletion of more keys than this is a bulk deletion, which the store applies incrementally.</param>
    public ReplicatedModel(int listedDeletions = int.MaxValue - 1)
    {
        Replica.Feed.Follow(next: 1);
        _log = new AppliedLog(Replica);
        _listedDeletions = listedDeletions;
    }

    // A tiny feed, so that lagging subscribers read from the store.
    public Replica Replica { get; } = new(new MemoryStore(), feedBytes: 2048);

    public ModelStore Model { get; } = new();

    public void Write(IMessage request)
    {
        using var view = Replica.View();
        var evaluation = new BatchEvaluation(view, evaluatesBulk: true, _listedDeletions);
        try
        {
            evaluation.Write(request, Caller.Server, CancellationToken.None);
            Model.Write(request);
        }
        catch (EtcdException)
        {
            return;
        }

        _log.Apply(evaluation);
    }

    /// <summary>Continues applying the unfinished bulk deletion, if there is one.</summary>
    public void CleanUpBulkDeletion(int maxChanges)
    {
        if (Replica.HasBulkDeletions)
        {
            Replica.CleanUpBulkDeletion(maxChanges);
            Replica.Publish();
        }
    }

    public void Compact(long revision)
    {
        if (CompactionRules.Check(revision, Model.CompactedRevision, Model.Revision) is null)
        {
            Model.Compact(revision);
            _log.Apply(new CompactionRecord(revision));
        }
    }

    public void Dispose() => Replica.Dispose();
}
