using Granary.Protos;
using Result = Granary.Protos.Compare.Types.CompareResult;
using Target = Granary.Protos.Compare.Types.CompareTarget;

namespace Granary.Client;

/// <summary>A numeric field of keys. Compare it with a number to create a condition.</summary>
public readonly record struct NumberOperand
{
    private readonly KeyRange _keys;
    private readonly Target _target;

    internal NumberOperand(KeyRange keys, Target target) => (_keys, _target) = (keys, target);

    /// <summary>Creates the condition that the field equals the number.</summary>
    public static Condition operator ==(NumberOperand operand, long number) => operand.Is(Result.Equal, number);

    /// <summary>Creates the condition that the field does not equal the number.</summary>
    public static Condition operator !=(NumberOperand operand, long number) => operand.Is(Result.NotEqual, number);

    /// <summary>Creates the condition that the field is less than the number.</summary>
    public static Condition operator <(NumberOperand operand, long number) => operand.Is(Result.Less, number);

    /// <summary>Creates the condition that the field is greater than the number.</summary>
    public static Condition operator >(NumberOperand operand, long number) => operand.Is(Result.Greater, number);

    private Condition Is(Result result, long number)
    {
        var compare = new Compare { Key = _keys.Key.Wrapped, RangeEnd = _keys.End.Wrapped, Target = _target, Result = result };
        switch (_target)
        {
            case Target.Version:
                compare.Version = number;
                break;
            case Target.Create:
                compare.CreateRevision = number;
                break;
            case Target.Mod:
                compare.ModRevision = number;
                break;
            default:
                compare.Lease = number;
                break;
        }

        return new Condition(compare);
    }
}
