using System.Text.Json;
using Granary.Client;

namespace Granary.Orleans.Indexes;

/// <summary>How far an index is known to be complete, stored as readable JSON.</summary>
internal sealed record IndexRecord
{
    /// <summary>Every state whose mod revision is at most this has its entries.</summary>
    public long Revision { get; init; }

    /// <summary>The revision at which the unfinished pass has started; 0 if there is none.</summary>
    public long PassRevision { get; init; }

    /// <summary>The key at which that pass continues.</summary>
    public byte[]? NextKey { get; init; }

    /// <summary>The states that it has indexed.</summary>
    public long IndexedStates { get; init; }

    /// <summary>Why it cannot continue.</summary>
    public string? Error { get; init; }

    /// <summary>The kind of the index's values, once a silo has seen one.</summary>
    public char? Kind { get; init; }

    /// <summary>The first values of a unique index that a pass has found in several states.</summary>
    public string[] Duplicates { get; init; } = [];

    public static IndexRecord Of(KeyValue? stored) => stored is null ? new() : JsonSerializer.Deserialize<IndexRecord>(stored.Value.Span)!;

    public Bytes Encode() => JsonSerializer.SerializeToUtf8Bytes(this);
}
