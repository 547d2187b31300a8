namespace Granary.Benchmarks.Stores;

/// <summary>What a noisy neighbor does as fast as it can.</summary>
internal enum Flood
{
    /// <summary>64 clients put 256 bytes.</summary>
    Puts,

    /// <summary>8 clients put 256 KiB.</summary>
    LargeValues,

    /// <summary>8 clients list 1,000 keys of 1 KiB.</summary>
    Lists,

    /// <summary>4 clients put 1 KiB to a key that has 500 watchers on 10 streams.</summary>
    Watchers,
}
