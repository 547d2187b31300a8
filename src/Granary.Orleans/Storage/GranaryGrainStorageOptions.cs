using Orleans.Storage;

namespace Granary.Orleans;

/// <summary>Options for the grain storage provider.</summary>
public sealed class GranaryGrainStorageOptions : IStorageProviderSerializerOptions
{
    /// <summary>
    /// The maximum number of bytes of state per request. A larger state is split into at most 32 chunks. This value must be below the
    /// servers' <c>--max-request-bytes</c>. The default is 1 MiB.
    /// </summary>
    public int PieceBytes { get; set; } = 1 << 20;

    /// <summary>
    /// The serializer of the states. The default is the one that the application has registered, or else one that stores a state's
    /// fields as JSON.
    /// </summary>
    public IGrainStorageSerializer GrainStorageSerializer { get; set; } = default!;

    /// <summary>Reads the states of releases that ignored <c>SerializerKey</c>, and wrote with the silo's default serializer.</summary>
    internal IGrainStorageSerializer? FormerSerializer { get; set; }
}
