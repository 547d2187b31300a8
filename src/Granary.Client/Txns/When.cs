using Target = Granary.Protos.Compare.Types.CompareTarget;

namespace Granary.Client;

/// <summary>
/// Creates the conditions of a transaction, such as <c>When.ModRevision("a") == 7</c>. A condition on a range must hold for every key in
/// it.
/// </summary>
public static class When
{
    /// <summary>The version of the keys: the number of puts since creation, or 0 for a key that does not exist.</summary>
    public static NumberOperand Version(KeyRange keys) => new(keys, Target.Version);

    /// <summary>The revision at which the keys were created, or 0 for a key that does not exist.</summary>
    public static NumberOperand CreateRevision(KeyRange keys) => new(keys, Target.Create);

    /// <summary>The revision at which the keys were last modified, or 0 for a key that does not exist.</summary>
    public static NumberOperand ModRevision(KeyRange keys) => new(keys, Target.Mod);

    /// <summary>The lease ID of the keys, or 0 for none.</summary>
    public static NumberOperand LeaseId(KeyRange keys) => new(keys, Target.Lease);

    /// <summary>The value of the keys. Every comparison fails for a key that does not exist.</summary>
    public static ValueOperand Value(KeyRange keys) => new(keys);

    /// <summary>Creates the condition that the key exists.</summary>
    public static Condition Exists(Bytes key) => CreateRevision(key) > 0;

    /// <summary>Creates the condition that the key does not exist.</summary>
    public static Condition IsMissing(Bytes key) => CreateRevision(key) == 0;
}
