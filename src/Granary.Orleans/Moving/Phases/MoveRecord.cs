using System.Text.Json;
using Granary.Client;

namespace Granary.Orleans.Moving.Phases;

/// <summary>Which providers take part in a move, and what the old store had when it was last known to be unused.</summary>
internal sealed record MoveRecord
{
    public int Attempt { get; init; } = 1;

    /// <summary>The rows of the old membership table; null if there is no such table.</summary>
    public string[]? Silos { get; init; }

    /// <summary>By <see cref="MovedData.Folder"/>.</summary>
    public Dictionary<string, ProviderRecord> Providers { get; init; } = [];

    public static MoveRecord Decode(Bytes json) => JsonSerializer.Deserialize<MoveRecord>(json.Span)!;

    public Bytes Encode() => JsonSerializer.SerializeToUtf8Bytes(this);

    public ProviderRecord? Of(MovedData data) => Providers.GetValueOrDefault(data.Folder);

    public MoveRecord With(MovedData data, ProviderRecord provider) =>
        this with { Providers = new(Providers) { [data.Folder] = provider } };
}

/// <param name="Type">The class of the old provider.</param>
/// <param name="Content">Null if it cannot be listed, or if a move back has written to it.</param>
/// <param name="IsRehearsal">Whether old silos may have been running.</param>
internal sealed record ProviderRecord(string? Type, Fingerprint? Content = null, bool IsRehearsal = false);

/// <summary>The number of a provider's states or reminders, and a hash that changes with any of them.</summary>
internal sealed record Fingerprint(long Count, string Hash);
