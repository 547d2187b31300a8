using Granary.Orleans.Indexes;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans;

/// <summary>A write was refused, because another grain's state has one of its values in a unique index.</summary>
/// <remarks>Nothing was stored. The grain stays active, and should undo its change or read its state again.</remarks>
[GenerateSerializer, Alias("Granary.UniqueIndexException")]
public sealed class UniqueIndexException : OrleansException
{
    internal UniqueIndexException(StateIndex index, object value, GrainId holder)
        : base($"The unique {index} has this value already.")
    {
        Index = index.Name;
        Value = IndexValues.Describe(value);
        Holder = holder;
    }

    /// <summary>The name of the index.</summary>
    [Id(0)]
    public string Index { get; }

    /// <summary>The value, as text. The message leaves it out, because exceptions are logged.</summary>
    [Id(1)]
    public string Value { get; }

    /// <summary>The grain that has the value. The message leaves it out, because that may be shown to another user.</summary>
    [Id(2)]
    public GrainId Holder { get; }
}
