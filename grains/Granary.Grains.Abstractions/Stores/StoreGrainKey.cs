using System.Globalization;

namespace Granary.Grains.Stores;

/// <summary>The prefix of a grain's key that names its store. The default store has the ID 0, and no prefix.</summary>
public static class StoreGrainKey
{
    private const char Separator = '|';

    public static string Of(ulong store, string key) =>
        store == 0 ? key : string.Create(CultureInfo.InvariantCulture, $"{store:x16}{Separator}{key}");

    public static ulong Store(string key) => key.IndexOf(Separator, StringComparison.Ordinal) is > 0 and var end
        ? ulong.Parse(key.AsSpan(0, end), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture)
        : 0;

    /// <summary>The grain's key within its store.</summary>
    public static string WithoutStore(GrainId grain)
    {
        var key = grain.Key.ToString();
        return key[(key.IndexOf(Separator, StringComparison.Ordinal) + 1)..];
    }
}
