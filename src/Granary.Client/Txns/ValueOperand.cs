using Granary.Protos;
using Result = Granary.Protos.Compare.Types.CompareResult;

namespace Granary.Client;

/// <summary>The value of keys. Compare it with another value, in byte order, to create a condition.</summary>
public readonly record struct ValueOperand
{
    private readonly KeyRange _keys;

    internal ValueOperand(KeyRange keys) => _keys = keys;

    /// <summary>Creates the condition that the stored value equals the given one.</summary>
    public static Condition operator ==(ValueOperand operand, Bytes value) => operand.Is(Result.Equal, value);

    /// <summary>Creates the condition that the stored value does not equal the given one.</summary>
    public static Condition operator !=(ValueOperand operand, Bytes value) => operand.Is(Result.NotEqual, value);

    /// <summary>Creates the condition that the stored value sorts before the given one.</summary>
    public static Condition operator <(ValueOperand operand, Bytes value) => operand.Is(Result.Less, value);

    /// <summary>Creates the condition that the stored value sorts after the given one.</summary>
    public static Condition operator >(ValueOperand operand, Bytes value) => operand.Is(Result.Greater, value);

    private Condition Is(Result result, Bytes value) => new(new Compare
    {
        Key = _keys.Key.Wrapped,
        RangeEnd = _keys.End.Wrapped,
        Target = Compare.Types.CompareTarget.Value,
        Result = result,
        Value = value.Wrapped,
    });
}
