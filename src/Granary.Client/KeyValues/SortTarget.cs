namespace Granary.Client;

/// <summary>The field by which a range is sorted.</summary>
public enum SortTarget
{
    /// <summary>The key.</summary>
    Key = 0,

    /// <summary>The version: the number of puts since the key was created.</summary>
    Version = 1,

    /// <summary>The revision at which the key was created.</summary>
    CreateRevision = 2,

    /// <summary>The revision at which the key was last modified.</summary>
    ModRevision = 3,

    /// <summary>The value.</summary>
    Value = 4,
}
