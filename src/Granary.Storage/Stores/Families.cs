using System.Collections.Immutable;

namespace Granary.Storage.Stores;

internal static class Families
{
    /// <summary>Every family, each at its number.</summary>
    public static readonly ImmutableArray<Family> All = [.. Enum.GetValues<Family>()];
}
