namespace Granary.Storage.Stores.Rocks;

/// <summary>How a <see cref="RocksCursor"/> reads.</summary>
[Flags]
internal enum CursorKind
{
    None = 0,

    /// <summary>It reads far ahead, and does not fill the block cache.</summary>
    Once = 1,

    /// <summary>A value that is in a blob file appears as empty.</summary>
    WithoutBlobs = 2,
}
