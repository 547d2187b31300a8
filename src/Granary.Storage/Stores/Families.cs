using System.Collections.Immutable;

namespace Granary.Storage.Stores;

internal static class Families
{
    /// <summary>All families, indexed by their enum value.</summary>
    public static readonly ImmutableArray<Family> All = [.. Enum.GetValues<Family>()];
}
