using System.Security.Cryptography;

namespace Granary.Mvcc;

/// <summary>Random, practically unique IDs for clusters, members, leaders and leases.</summary>
public static class RandomId
{
    /// <summary>Returns a new ID. It is also positive as a signed integer, because some clients have no unsigned type.</summary>
    public static ulong New() => (BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(8)) >> 1) | 1;
}
