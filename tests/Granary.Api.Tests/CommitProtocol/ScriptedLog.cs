using Granary.Storage.Replicas.Records;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>The replicated log, in place of an engine. It holds the committed records, and knows which term may add to them.</summary>
/// <param name="onCommitted">Receives each record when it becomes durable.</param>
/// <param name="onPublished">Called when followers may apply more records.</param>
internal sealed class ScriptedLog(Scheduler scheduler, Action<long, LogRecord> onCommitted, Action onPublished)
{
    private readonly List<byte[]> _records = [];

    /// <summary>The most recent term, which may be deposed.</summary>
    public ScriptedTerm? Term { get; private set; }

    public long CommittedIndex => _records.Count;

    /// <summary>The last record that a leader has published. No follower applies a later one.</summary>
    public long PublishedIndex { get; private set; }

    public byte[] this[long index] => _records[(int)index - 1];

    /// <summary>Starts the next term. The previous one must be deposed, and the new leader must have applied all records.</summary>
    public ScriptedTerm BeginTerm(SimulatedMember leader) => Term = new ScriptedTerm(scheduler, this, (Term?.Number ?? 0) + 1, leader);

    public void Commit(byte[] record)
    {
        _records.Add(record);
        onCommitted(_records.Count, LogRecord.Decode(record));
    }

    public void Publish(long index)
    {
        PublishedIndex = Math.Max(PublishedIndex, index);
        onPublished();
    }
}
