namespace Granary.Orleans.Serialization.Collections;

/// <summary>A collection of .NET, or one of its interfaces. Only its items and its comparer are stored.</summary>
/// <param name="declared">The type, which may be an interface.</param>
/// <param name="created">The class that implements it.</param>
internal abstract class CollectionCodec(Type declared, Type created) : TypeCodec(declared)
{
    public override Type DefaultType => created;

    /// <summary>Whether it is an interface that shows no difference between a list and an array.</summary>
    public bool IsReadOnlyInterface { get; } = declared.IsInterface && declared.GenericTypeArguments is [var item]
        && declared.IsAssignableFrom(typeof(IReadOnlyList<>).MakeGenericType(item));

    /// <summary>The type of its items; a pair for a dictionary.</summary>
    public abstract Type ItemType { get; }

    /// <summary>The interface of its comparer, or null.</summary>
    public abstract Type? ComparerType { get; }

    public abstract bool IsMutable { get; }

    /// <summary>Whether a reference can point to it.</summary>
    public abstract bool TakesId { get; }

    /// <summary>Whether its text is usually a JSON object of its keys.</summary>
    public virtual bool IsMap => false;

    /// <summary>Returns null for the default comparer.</summary>
    public abstract object? ComparerOf(object collection);

    /// <summary>Returns a new collection of this type, with the items and the comparer of another.</summary>
    public abstract object Copy(object collection);

    /// <summary>Returns a new collection of this type, with the comparer of another.</summary>
    public abstract object Copy(object collection, List<object?> items);

    /// <summary>Returns null for a value that only stands in for a collection, such as a query.</summary>
    public abstract List<object?>? ListItems(object collection);

    /// <summary>Refuses a collection that cannot be copied or read, because the hash code of a key has no end.</summary>
    public abstract void RequireHashCodes(StateWriter writer, object collection);

    /// <summary>Replaces the items of a mutable collection.</summary>
    public abstract void Fill(object target, object source);

    /// <summary>Writes the items of a collection under the name of another type.</summary>
    public abstract void WriteItems(StateWriter writer, object collection, Type type, object? identity, Slot slot);
}
