using Google.Protobuf;
using Granary.Log.Segments;
using Granary.Log.Tests.Embedded;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Replication.Tests.Commits;

/// <summary>A replica and a log directory for one test of the commit log.</summary>
public abstract class CommitLogTest : IDisposable
{
    private volatile DiskCapacity _disk = DiskCapacity.Writes;

    protected CommitLogTest() => Replica = new Replica(Store) { HasSpaceForHistory = () => Capacity != DiskCapacity.Compactions };

    private protected LogDirectory LogDirectory { get; } = new();

    private protected FillingStore Store { get; } = new();

    private protected Replica Replica { get; }

    private protected DiskCapacity Disk
    {
        get => _disk;
        set => _disk = value;
    }

    /// <summary>From this revision on, there is disk space only for compactions.</summary>
    private protected long FullFrom { get; set; } = long.MaxValue;

    private DiskCapacity Capacity => Replica.State.Revision >= FullFrom ? DiskCapacity.Compactions : Disk;

    private protected SegmentLogOptions Options =>
        new() { Directory = LogDirectory.Path, SegmentBytes = 16 << 10, MaxRecordBytes = 8 << 10 };

    public void Dispose()
    {
        Store.IsFull = false;
        Replica.Dispose();
        LogDirectory.Dispose();
        GC.SuppressFinalize(this);
    }

    private protected CommitLog Open(FaultyFiles files)
    {
        var records = SegmentLog.Open(Options, Replica.State.AppliedIndex, (_, _) => { }, NullLogger.Instance, files);
        try
        {
            return CommitLog.Open(
                records,
                Replica,
                new CommitLogOptions { InitialRanges = RangeMap.SplitAt([]), Capacity = () => Capacity },
                NullLogger.Instance);
        }
        catch
        {
            // Otherwise it keeps preparing a segment while the directory is deleted.
            records.Dispose();
            throw;
        }
    }

    private protected CommitBatch Puts(int count, string prefix = "k", int valueBytes = 10)
    {
        using var view = Replica.View();
        var evaluation = new BatchEvaluation(view);
        for (var i = 0; i < count; i++)
        {
            evaluation.Put(
                new PutRequest { Key = ByteString.CopyFromUtf8($"{prefix}{i}"), Value = ByteString.CopyFrom(new byte[valueBytes]) });
        }

        return new CommitBatch(
            evaluation, new RecordIndex(view.State.AppliedIndex), new TermNumber(Replica.State.Term), [new RangeId(1)], []);
    }

    /// <summary>Deletes all keys, as a large deletion.</summary>
    private protected CommitBatch DeletionOfAll()
    {
        using var view = Replica.View();
        var evaluation = new BatchEvaluation(view, listedDeletions: 0);
        evaluation.DeleteRange(
            new DeleteRangeRequest { Key = KeyRange.All.Start, RangeEnd = KeyRange.All.End }, TestContext.Current.CancellationToken);
        return new CommitBatch(
            evaluation, new RecordIndex(view.State.AppliedIndex), new TermNumber(Replica.State.Term), [new RangeId(1)], []);
    }
}
