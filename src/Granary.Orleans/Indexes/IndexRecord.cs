using System.Text.Json;
using System.Text.Json.Serialization;
using Granary.Client;

namespace Granary.Orleans.Indexes;

/// <summary>One definition of an index, and how far its entries are known to be exact. It is stored as readable JSON.</summary>
/// <remarks>The record of an <see cref="IndexCheck"/> has the same form, with its revision and the position of its scan.</remarks>
internal sealed record IndexRecord
{
    /// <summary>The <see cref="StateIndex.Fingerprint"/>, or the <see cref="StateIndex.OwnFingerprint"/> of one build.</summary>
    public string Fingerprint { get; init; } = "";

    /// <summary>The entries reflect every change of a state up to this revision.</summary>
    public long Revision { get; init; }

    /// <summary>Whether the first build has ended.</summary>
    public bool IsBuilt { get; init; }

    /// <summary>The revision at which the unfinished pass has started; 0 if there is none.</summary>
    public long PassRevision { get; init; }

    /// <summary>The key at which that pass continues: first among the entries, and then among the states.</summary>
    /// <remarks>It stays before the first rejected state, because a silo of 0.2.0-alpha.0.1561 knows no other position.</remarks>
    public byte[]? NextKey { get; init; }

    /// <summary>The key at which the pass continues while there are rejected states.</summary>
    public byte[]? ResumeKey { get; init; }

    /// <summary>Whether it has visited all states, and only waits for the correction of the rejected ones.</summary>
    public bool IsScanned { get; init; }

    /// <summary>The first of the states that the index cannot take.</summary>
    public RejectedState[] Rejected { get; init; } = [];

    public bool HasMoreRejected { get; init; }

    /// <summary>The states that it has indexed.</summary>
    public long IndexedStates { get; init; }

    /// <summary>Why it cannot end.</summary>
    public string? Error { get; init; }

    /// <summary>The key of the state that the error is about.</summary>
    public byte[]? BlockingState { get; init; }

    /// <summary>The kind of each part of the index's values, once a silo has seen one.</summary>
    public string Kinds { get; init; } = "";

    /// <summary>With this and <see cref="Enums"/>, the console encodes what its user searches for.</summary>
    public bool IgnoresCase { get; init; }

    /// <summary>For each part of the values, the numbers of its enum by their names; null if no part is an enum.</summary>
    public Dictionary<string, string>[]? Enums { get; init; }

    public DateTimeOffset CreatedAt { get; init; }

    /// <summary>When a silo with this definition has last saved the record.</summary>
    public DateTimeOffset UsedAt { get; init; }

    /// <summary>0 if the record is not stored.</summary>
    [JsonIgnore]
    public long ModRevision { get; init; }

    [JsonIgnore]
    public long CreateRevision { get; init; }

    [JsonIgnore]
    public Bytes Key { get; init; }

    [JsonIgnore]
    public Condition IsUnchanged => When.ModRevision(Key) == ModRevision;

    public static IndexRecord Of(KeyValue stored) => Of(stored.Key, stored);

    /// <summary>A record that cannot be read, or that has the revisions of another store, proves nothing.</summary>
    public static IndexRecord Of(Bytes key, KeyValue? stored)
    {
        IndexRecord? record = null;
        try
        {
            record = stored is null ? null : JsonSerializer.Deserialize<IndexRecord>(stored.Value.Span);
        }
        catch (JsonException)
        {
            // It counts as a new one.
        }

        record = (record ?? new()) with { Key = key, ModRevision = stored?.ModRevision ?? 0, CreateRevision = stored?.CreateRevision ?? 0 };
        return Math.Max(record.Revision, record.PassRevision) <= record.ModRevision ? record : record.Distrusted();
    }

    /// <summary>Reads the record of a folder, and that of this build's check.</summary>
    public static async Task<(IndexRecord Record, IndexRecord Check, long Revision)> Read(
        IGranaryClient client, IndexFolder folder, CancellationToken cancellationToken)
    {
        var read = await client.Txn().Then(Op.Range(folder.Record), Op.Range(folder.Check)).CommitAsync(cancellationToken);
        var record = Of(folder.Record, read.Results[0].Range!.KeyValues.SingleOrDefault());
        return (record, Of(folder.Check, read.Results[1].Range!.KeyValues.SingleOrDefault()), read.Revision);
    }

    /// <summary>Whether its selector had the same code as that of an index.</summary>
    public bool IsOf(StateIndex index) => Fingerprint.StartsWith(index.Fingerprint, StringComparison.Ordinal);

    /// <summary>Returns a record that needs a pass over all entries and states.</summary>
    public IndexRecord Distrusted() => WithoutPass() with { Revision = 0 };

    public IndexRecord WithoutPass() => this with
    {
        PassRevision = 0,
        NextKey = null,
        ResumeKey = null,
        IsScanned = false,
        Rejected = [],
        HasMoreRejected = false,
        Error = null,
        BlockingState = null,
    };

    /// <summary>Stores this record unless its key has changed or this build has left. Returns the stored one, or null.</summary>
    /// <param name="client">The store.</param>
    /// <param name="index">The index.</param>
    /// <param name="folder">The folder that the record is about.</param>
    /// <param name="token">A token that cancels the request.</param>
    /// <param name="other">A second record, which is stored in the same txn.</param>
    public async Task<IndexRecord?> TrySave(
        IGranaryClient client, StateIndex index, IndexFolder folder, CancellationToken token, IndexRecord? other = null)
    {
        var record = UsedBy(index);
        var txn = client.Txn().If(folder.Fence, IsUnchanged).Then(record.ToPut(index));
        if (other is not null)
        {
            txn = txn.If(other.IsUnchanged).Then(other.ToPut(index));
        }

        var saved = await txn.CommitAsync(token);
        return saved.HasSucceeded ? record with { ModRevision = saved.Revision } : null;
    }

    public Operation ToPut(StateIndex index) => Op.Put(Key, JsonSerializer.SerializeToUtf8Bytes(UsedBy(index)));

    private IndexRecord UsedBy(StateIndex index)
    {
        var now = DateTimeOffset.UtcNow;
        var hasKinds = Kinds.Length > 0 && !Kinds.Contains(IndexValues.Null, StringComparison.Ordinal);
        return this with
        {
            Fingerprint = IsOf(index) ? Fingerprint : index.Fingerprint,
            Kinds = hasKinds || index.Kinds is "" ? Kinds : index.Kinds,
            IgnoresCase = index.IgnoresCase,
            Enums = index.Enums,
            CreatedAt = CreatedAt == default ? now : CreatedAt,
            UsedAt = now,
        };
    }
}

/// <summary>A stored state that an index cannot take.</summary>
/// <param name="Key">Its key.</param>
/// <param name="Reason">The cause and the remedy.</param>
/// <param name="IsUnreadable">Whether it cannot be deserialized, so that it may have any value.</param>
internal sealed record RejectedState(byte[] Key, string Reason, bool IsUnreadable)
{
    /// <summary>Whether it keeps a write that corrects a rejected state from taking a unique value.</summary>
    public bool Prevents(Bytes corrected) => IsUnreadable && corrected != (Bytes)Key;
}
