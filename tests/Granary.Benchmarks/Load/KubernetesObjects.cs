using Google.Protobuf;

namespace Granary.Benchmarks.Load;

/// <summary>Values with the sizes and the compressibility of recorded pods and leases. The README has the recording.</summary>
internal static class KubernetesObjects
{
    public const int KeyBytes = 56;

    // With these, LZ4 reduces a pod to 46 %.
    private const int RandomBytes = 8;
    private const int RepeatedBytes = 22;

    // Twelve quantiles of the pods' sizes, and a lease for every three pods.
    private static readonly int[] Sizes = [6553, 3976, 9229, 472, 4175, 8534, 4473, 472, 7225, 4557, 7069, 472, 5185, 11_276, 5767, 472];

    /// <summary>Values whose numbers differ by a multiple of this have the same size.</summary>
    public static int SizeCount => Sizes.Length;

    public static ByteString Value(int number, Random random)
    {
        var size = Sizes[number % Sizes.Length];
        var bytes = new byte[size + RepeatedBytes];
        random.NextBytes(bytes);
        for (var at = RepeatedBytes; at < size; at += RepeatedBytes + RandomBytes)
        {
            Array.Copy(bytes, random.Next(at - RepeatedBytes + 1), bytes, at, RepeatedBytes);
        }

        return ByteString.CopyFrom(bytes, 0, size);
    }
}
