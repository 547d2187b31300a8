using System.Collections;
using System.Globalization;

namespace Granary.Orleans.Serialization.Collections;

/// <summary>Stores an array of several dimensions as nested lists.</summary>
internal static class Grids
{
    /// <summary>Returns the type of one index of the first dimension, such as a list of int for <c>int[,]</c>.</summary>
    public static Type RowOf(Type grid)
    {
        var row = grid.GetElementType()!;
        for (var dimension = 1; dimension < grid.GetArrayRank(); dimension++)
        {
            row = typeof(List<>).MakeGenericType(row);
        }

        return row;
    }

    public static CollectionKind<TRow> KindOf<TRow>(Type grid) => new()
    {
        Items = static array => (List<TRow>)ToLists((Array)array, ((Array)array).GetEnumerator(), typeof(List<TRow>), dimension: 0),
        Build = (rows, _) => ToArray(grid, rows),
    };

    /// <summary>Adds what the nested lists do not show: the dimensions after an empty one.</summary>
    public static Slot Annotate(StateWriter writer, Array grid, Slot slot)
    {
        var dimensions = Enumerable.Range(0, grid.Rank).ToList();
        if (dimensions.Exists(dimension => grid.GetLowerBound(dimension) != 0))
        {
            throw writer.Refusal("Its indexes do not start at 0. Use an ordinary array.");
        }

        return grid.Length > 0 ? slot : slot.With(Header.Annotation(Header.Lengths, string.Join('x', dimensions.Select(grid.GetLength))));
    }

    public static Array CreateEmpty(Type grid, string annotation)
    {
        int[] lengths = [.. annotation.Split('x').Select(static length => int.Parse(length, CultureInfo.InvariantCulture))];
        return lengths.Contains(0)
            ? Array.CreateInstanceFromArrayType(grid, lengths)
            : throw new FormatException($"The array {annotation} is not empty. Remove the annotation {Header.Lengths}.");
    }

    private static IList ToLists(Array array, IEnumerator cells, Type listType, int dimension)
    {
        var list = (IList)Activator.CreateInstance(listType)!;
        for (var index = 0; index < array.GetLength(dimension); index++)
        {
            var isCell = dimension == array.Rank - 1 && cells.MoveNext();
            list.Add(isCell ? cells.Current : ToLists(array, cells, listType.GenericTypeArguments[0], dimension + 1));
        }

        return list;
    }

    private static Array ToArray(Type grid, IList rows)
    {
        var lengths = new int[grid.GetArrayRank()];
        IList? first = rows;
        for (var dimension = 0; dimension < lengths.Length && first is { Count: > 0 }; dimension++)
        {
            lengths[dimension] = first.Count;
            first = first[0] as IList;
        }

        var array = Array.CreateInstance(grid.GetElementType()!, lengths);
        Copy(rows, array, new int[lengths.Length], dimension: 0);
        return array;
    }

    private static void Copy(IList list, Array array, int[] indexes, int dimension)
    {
        if (list.Count != array.GetLength(dimension))
        {
            throw new FormatException("Its rows differ in length.");
        }

        for (indexes[dimension] = 0; indexes[dimension] < list.Count; indexes[dimension]++)
        {
            if (dimension == array.Rank - 1)
            {
                array.SetValue(list[indexes[dimension]], indexes);
            }
            else
            {
                Copy((IList)list[indexes[dimension]]!, array, indexes, dimension + 1);
            }
        }
    }
}
