using System.Globalization;
using System.Text;
using Google.Protobuf;

namespace Granary.Benchmarks.Load;

/// <summary>The keys and values of a load: the same for the same seed.</summary>
internal sealed class KeySpace
{
    // Different enough that no server gains by seeing the same value twice in a row.
    private const int DefaultValues = 64;

    private readonly byte[] _firstKey;
    private readonly ByteString[] _values;

    public KeySpace(int keys, int keyBytes, int valueBytes, int seed, int values = DefaultValues, string prefix = "")
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(keys);
        ArgumentOutOfRangeException.ThrowIfNegative(valueBytes);
        var digits = (keys - 1).ToString(CultureInfo.InvariantCulture).Length;
        ArgumentOutOfRangeException.ThrowIfLessThan(keyBytes, digits);

        Seed = seed;
        Count = keys;
        _firstKey = Encoding.ASCII.GetBytes(prefix + new string('0', digits).PadLeft(keyBytes, 'k'));

        var random = new Random(seed);
        var value = new byte[valueBytes];
        _values = new ByteString[values];
        for (var i = 0; i < values; i++)
        {
            random.NextBytes(value);
            _values[i] = ByteString.CopyFrom(value);
        }
    }

    /// <summary>Keys with the values of <see cref="KubernetesObjects"/>.</summary>
    public static KeySpace OfKubernetes(int keys)
    {
        var space = new KeySpace(keys, KubernetesObjects.KeyBytes, valueBytes: 0, seed: 1, values: 256);
        var random = new Random(space.Seed);
        for (var i = 0; i < space._values.Length; i++)
        {
            space._values[i] = KubernetesObjects.Value(i, random);
        }

        return space;
    }

    public int Seed { get; }

    public int Count { get; }

    /// <summary>
    /// Builds a key. Keys are not cached: with millions of them, garbage collection would stall the load, and the server would be blamed.
    /// </summary>
    public ByteString Key(int index)
    {
        byte[] key = [.. _firstKey];
        for (var place = key.Length - 1; index > 0; place--, index /= 10)
        {
            key[place] += (byte)(index % 10);
        }

        return UnsafeByteOperations.UnsafeWrap(key);
    }

    public ByteString Value(int index) => _values[index % _values.Length];

    /// <summary>A random value with the size of a key's first one. An object's size hardly changes when it is updated.</summary>
    public ByteString NextValue(int index, Random random) => Value(index + (KubernetesObjects.SizeCount * random.Next(_values.Length)));
}
