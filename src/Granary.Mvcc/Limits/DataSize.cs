namespace Granary.Mvcc.Limits;

/// <summary>A number of keys and the bytes of those keys and their values, or a change of both.</summary>
public readonly record struct DataSize(long Keys, long Bytes)
{
    public static DataSize operator +(DataSize left, DataSize right) => new(left.Keys + right.Keys, left.Bytes + right.Bytes);

    public static DataSize operator -(DataSize left, DataSize right) => new(left.Keys - right.Keys, left.Bytes - right.Bytes);

    /// <summary>The change when one version of a key replaces another. The size of a version that does not exist is 0.</summary>
    public static DataSize OfChange(long bytesBefore, long bytesAfter) => new(Math.Sign(bytesAfter) - Math.Sign(bytesBefore), bytesAfter - bytesBefore);
}
