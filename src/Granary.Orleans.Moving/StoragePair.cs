using Granary.Orleans.Moving.Phases;
using Granary.Orleans.Storage;
using Orleans.Storage;

namespace Granary.Orleans.Moving;

/// <summary>The two grain storage providers of one name.</summary>
/// <param name="Name">The name that the grains use.</param>
/// <param name="Own">Granary's provider.</param>
/// <param name="Serializer">The serializer of Granary's provider.</param>
/// <param name="Old">The provider that the application is moving from, or back to.</param>
internal sealed record StoragePair(string Name, GranaryGrainStorage Own, IGrainStorageSerializer Serializer, IGrainStorage Old)
{
    public MovedData Data => new(Name);

    /// <summary>The options of the old provider, if they are registered under its name.</summary>
    public IReadOnlyList<IStorageProviderSerializerOptions> OldOptions { get; init; } = [];
}
