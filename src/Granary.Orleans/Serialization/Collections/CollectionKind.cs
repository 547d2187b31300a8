using System.Collections;

namespace Granary.Orleans.Serialization.Collections;

/// <summary>How one collection of .NET is taken apart and put together: with Build, or with Create and Fill.</summary>
/// <typeparam name="T">Its items; pairs for a dictionary.</typeparam>
internal sealed record CollectionKind<T>
{
    public Func<object, IEnumerable<T>> Items { get; init; } =
        static collection => collection as IEnumerable<T> ?? ((IEnumerable)collection).Cast<T>();

    /// <summary>Creates an empty one, with a comparer or null. An array is told its length.</summary>
    public Func<object?, int, object>? Create { get; init; }

    /// <summary>Replaces the items of a mutable one.</summary>
    public Action<object, List<T>>? Fill { get; init; }

    /// <summary>Creates one that has its items from the start, with a comparer or null.</summary>
    public Func<List<T>, object?, object>? Build { get; init; }

    /// <summary>Whether Json.NET reads a reference to it.</summary>
    public bool TakesId { get; init; }

    /// <summary>The interface of its comparer; null if it has none.</summary>
    public Type? ComparerType { get; init; }

    public Func<object, object?>? Comparer { get; init; }

    /// <summary>For a read-only view: the interface that its constructor takes.</summary>
    public Type? InnerType { get; init; }

    public Func<object, object>? Inner { get; init; }

    /// <summary>Whether it is a struct that has no array.</summary>
    public Func<object, bool>? IsDefault { get; init; }
}
