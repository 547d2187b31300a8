using Google.Protobuf;

namespace Granary.Grains.Usage;

/// <summary>A sampled request, and the load that it stands for.</summary>
/// <param name="Key">A random one of the keys that it names, cut off if it is long; null if it names none.</param>
/// <param name="IsWrite">Whether it may write that key.</param>
/// <param name="KeyCount">The number of keys and ranges that it names.</param>
/// <param name="User">The caller's name; null if the caller is anonymous.</param>
/// <param name="Address">The caller's IP address, or the kind of its connection.</param>
[GenerateSerializer, Immutable, Alias("Granary.RequestSample")]
public sealed record RequestSample(
    [property: Id(0)] ByteString? Key, [property: Id(1)] bool IsWrite, [property: Id(2)] int KeyCount, [property: Id(3)] string? User, [property: Id(4)] string Address)
{
    /// <summary>The requests per second that it stands for.</summary>
    [Id(5)]
    public double Rate { get; init; }

    /// <summary>The reads per second of its key that it stands for.</summary>
    public double Reads => IsWrite ? 0 : Rate * KeyCount;

    /// <summary>The writes per second of its key that it stands for.</summary>
    public double Writes => IsWrite ? Rate * KeyCount : 0;
}
