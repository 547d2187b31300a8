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
}
