using System.Globalization;
using System.Text.Json;
using Granary.Client;

namespace Granary.Orleans.Clustering;

/// <summary>Where and when a silo has started, stored as readable JSON.</summary>
/// <param name="Store">The store's cluster ID, in hexadecimal. A restore changes it.</param>
/// <param name="StartTime">The time of the start.</param>
internal sealed record SiloOrigin(string Store, DateTime StartTime)
{
    /// <summary>Whether the silo responds to a <see cref="SiloChallenges">challenge</see>. Those of earlier releases do not.</summary>
    public bool TakesChallenges { get; init; }

    /// <summary>Null for a silo of an earlier release.</summary>
    public SiloApplication? Application { get; init; }

    public static SiloOrigin Now(ulong store) =>
        new(store.ToString("x", CultureInfo.InvariantCulture), DateTime.UtcNow) { TakesChallenges = true };

    public static SiloOrigin Decode(Bytes value) => JsonSerializer.Deserialize<SiloOrigin>(value.Span)!;

    public Bytes Encode() => JsonSerializer.SerializeToUtf8Bytes(this);
}
