using System.Text.Json;
using System.Text.Json.Serialization;
using Granary.Client;

namespace Granary.Orleans.Indexes;

/// <summary>One definition of an index, and how far its entries are known to be exact. It is stored as readable JSON.</summary>
internal sealed record IndexRecord
{
    /// <inheritdoc cref="StateIndex.Fingerprint"/>
    public string Fingerprint { get; init; } = "";

    /// <summary>The entries reflect every change of a state up to this revision.</summary>
    public long Revision { get; init; }

    /// <summary>Whether the first build has ended. From then on, uniqueness is never suspended.</summary>
    public bool IsBuilt { get; init; }

    /// <summary>The revision at which the unfinished pass has started; 0 if there is none.</summary>
    public long PassRevision { get; init; }

    /// <summary>The key at which that pass continues: first among the entries, and then among the states.</summary>
    public byte[]? NextKey { get; init; }

    /// <summary>The states that it has indexed.</summary>
    public long IndexedStates { get; init; }

    /// <summary>Why it cannot continue.</summary>
    public string? Error { get; init; }

    /// <summary>The key of the state that the error is about.</summary>
    public byte[]? BlockingState { get; init; }

    /// <summary>The kind of each part of the index's values, once a silo has seen one.</summary>
    public string Kinds { get; init; } = "";

    public DateTimeOffset CreatedAt { get; init; }

    /// <summary>When a silo with this definition has last saved the record.</summary>
    public DateTimeOffset UsedAt { get; init; }

    /// <summary>0 if the record is not stored.</summary>
    [JsonIgnore]
    public long ModRevision { get; init; }

    /// <summary>A record that cannot be read, or that has the revisions of another store, proves nothing.</summary>
    public static IndexRecord Of(KeyValue? stored)
    {
        try
        {
            var record = stored is null ? new() : JsonSerializer.Deserialize<IndexRecord>(stored.Value.Span) ?? new();
            record = record with { ModRevision = stored?.ModRevision ?? 0 };
            return Math.Max(record.Revision, record.PassRevision) <= record.ModRevision ? record : record.Distrusted();
        }
        catch (JsonException)
        {
            return new IndexRecord { ModRevision = stored!.ModRevision };
        }
    }

    /// <summary>Returns a record that needs a pass over all entries and states.</summary>
    public IndexRecord Distrusted() => WithoutPass() with { Revision = 0 };

    public IndexRecord WithoutPass() => this with { PassRevision = 0, NextKey = null, Error = null, BlockingState = null };

    /// <summary>Stores this record unless its key has changed since it was read. Returns the stored one, or null.</summary>
    public async Task<IndexRecord?> TrySave(IGranaryClient client, Bytes key, StateIndex index, CancellationToken cancellationToken)
    {
        var now = DateTimeOffset.UtcNow;
        var hasKinds = Kinds.Length > 0 && !Kinds.Contains(IndexValues.Null, StringComparison.Ordinal);
        var record = this with
        {
            Fingerprint = index.Fingerprint,
            Kinds = hasKinds || index.Kinds is "" ? Kinds : index.Kinds,
            CreatedAt = CreatedAt == default ? now : CreatedAt,
            UsedAt = now,
        };
        var saved = await client.Txn().If(When.ModRevision(key) == ModRevision)
            .Then(Op.Put(key, JsonSerializer.SerializeToUtf8Bytes(record)))
            .CommitAsync(cancellationToken);
        return saved.HasSucceeded ? record with { ModRevision = saved.Revision } : null;
    }
}
