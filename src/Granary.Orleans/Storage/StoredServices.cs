using Granary.Client;

namespace Granary.Orleans.Storage;

/// <summary>Finds the applications that share a store.</summary>
internal static class StoredServices
{
    /// <summary>Lists the IDs of the services and clusters that have keys.</summary>
    /// <param name="firstKeyIn">Returns the first key of a range, or null if it has none.</param>
    public static async IAsyncEnumerable<string> Ids(Func<KeyRange, Task<string?>> firstKeyIn)
    {
        for (var rest = KeyRange.Prefix(OrleansKeys.Prefix); await firstKeyIn(rest) is { } key;)
        {
            var folder = key[OrleansKeys.Prefix.Length..].Split('/')[0];
            yield return Uri.UnescapeDataString(folder);
            rest = KeyRange.Between(KeyRange.Prefix($"{OrleansKeys.Prefix}{folder}/").End, rest.End);
        }
    }
}
