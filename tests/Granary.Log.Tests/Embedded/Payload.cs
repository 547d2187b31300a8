namespace Granary.Log.Tests.Embedded;

/// <summary>Records whose content identifies their origin.</summary>
internal static class Payload
{
    public static byte[] Of(int length, int seed)
    {
        var payload = new byte[length];
        new Random(seed).NextBytes(payload);
        return payload;
    }

    /// <summary>Much faster than xUnit's comparison of nested collections, which boxes each byte.</summary>
    public static bool AreEqual(byte[] first, byte[] second) => first.AsSpan().SequenceEqual(second);
}
