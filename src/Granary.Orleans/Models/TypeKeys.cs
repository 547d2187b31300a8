namespace Granary.Orleans.Models;

/// <summary>Reads the keys of recorded types, such as <c>Shop.Order+Line, Shop</c>.</summary>
internal static class TypeKeys
{
    public static string ShortNameOf(string key) => Removal.LabelOf(key).Split('.')[^1];

    public static string AssemblyOf(string key) => key.Split(',')[^1].Trim();

    /// <summary>Returns all types that a root contains.</summary>
    public static Dictionary<string, TypeRecord> Closure(IEnumerable<string> roots, IReadOnlyDictionary<string, TypeRecord> all)
    {
        SortedDictionary<string, TypeRecord> found = new(StringComparer.Ordinal);
        Queue<string> waiting = new(roots);
        while (waiting.TryDequeue(out var key))
        {
            if (found.TryAdd(key, all[key]))
            {
                all[key].Parts().ToList().ForEach(waiting.Enqueue);
            }
        }

        return new(found);
    }
}
