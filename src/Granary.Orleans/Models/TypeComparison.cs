using System.Globalization;

namespace Granary.Orleans.Models;

/// <summary>Finds what a type would lose or misread of the data that an earlier version of it has written.</summary>
/// <param name="removals">The names that the application has declared as removed.</param>
/// <param name="upgrade">The line that declares an upgrade of the state; null for an item, which Orleans reads by its IDs.</param>
internal sealed class TypeComparison(IReadOnlySet<string> removals, string? upgrade)
{
    private const string Drain = "Undo that until they are handled or deleted, or publish the new form as another type.";

    // Each type, and those that have all of its values.
    private static readonly Dictionary<string, string[]> Wider = new()
    {
        ["SByte"] = ["Int16", "Int32", "Int64", "Single", "Double", "Decimal", "BigInteger"],
        ["Byte"] = ["Int16", "UInt16", "Int32", "UInt32", "Int64", "UInt64", "Single", "Double", "Decimal", "BigInteger"],
        ["Int16"] = ["Int32", "Int64", "Single", "Double", "Decimal", "BigInteger"],
        ["UInt16"] = ["Int32", "UInt32", "Int64", "UInt64", "Single", "Double", "Decimal", "BigInteger"],
        ["Int32"] = ["Int64", "Double", "Decimal", "BigInteger"],
        ["UInt32"] = ["Int64", "UInt64", "Double", "Decimal", "BigInteger"],
        ["Int64"] = ["Decimal", "BigInteger"],
        ["UInt64"] = ["Decimal", "BigInteger"],
        ["Single"] = ["Double"],
        ["Char"] = ["String"],
    };

    private readonly HashSet<(string, string)> _visited = [];

    /// <summary>Each with its remedy.</summary>
    public List<string> Differences { get; } = [];

    private bool IsItem => upgrade is null;

    private string Convert => IsItem ? Drain : $"Undo that, or convert the stored JSON: {upgrade}";

    /// <summary>Compares the types of one place, such as <c>Shop.Order.Total</c>.</summary>
    public void Compare(RecordedType old, RecordedType current, string place)
    {
        if (!TryCompare(old, current, place))
        {
            Differences.Add($"{place} has changed from {old} to {current}. {Convert}");
        }
    }

    private static string NameOf(RecordedType type) => type.Key.Replace(StateDescriber.WithConverter, "", StringComparison.Ordinal);

    // .NET moves its types between assemblies.
    private static string WithoutAssembly(string key) => key[..Math.Max(key.LastIndexOf(','), 0)];

    private static string Number(decimal value) => value.ToString(CultureInfo.InvariantCulture);

    // Returns false if the types as such do not fit.
    private bool TryCompare(RecordedType old, RecordedType current, string place, bool takesNull = false)
    {
        if (current.Record.Kind == TypeKinds.Nullable)
        {
            return TryCompare(old.NotNullable, current.NotNullable, place, takesNull: true);
        }

        if (old.Record.Kind != current.Record.Kind)
        {
            // A new converter is the application's way to read the old form.
            return current.Record.Kind == TypeKinds.Converted && NameOf(old) == NameOf(current);
        }

        if (current.Record.Kind == TypeKinds.Value)
        {
            var isWider = Wider.GetValueOrDefault(old.ShortName)?.Contains(current.ShortName) == true;
            return isWider || WithoutAssembly(old.Key) == WithoutAssembly(current.Key);
        }

        var losesNull = current.Record.IsStruct && !old.Record.IsStruct && !takesNull;
        var losesType = (current.Record.IsAbstract && !old.Record.IsAbstract) || current.Record.IsUnion != old.Record.IsUnion;
        if (losesNull || losesType || (old.Record.Item is null) != (current.Record.Item is null))
        {
            return false;
        }

        if (!_visited.Add((old.Key, current.Key)))
        {
            return true;
        }

        CompareValues(old, current);
        CompareMembers(old, current);
        CompareSubtypes(old, current);
        if (TryCompareKeys(old, current, place) && (old.Record.Item is not { } item
            || TryCompare(old.Part(item), current.Part(current.Record.Item!), place)))
        {
            return true;
        }

        _visited.Remove((old.Key, current.Key));
        return false;
    }

    // A key that is an enum is stored by its name.
    private bool TryCompareKeys(RecordedType old, RecordedType current, string place)
    {
        if (old.Record.Key is null)
        {
            return true;
        }

        var (oldKey, key) = (old.Part(old.Record.Key), current.Part(current.Record.Key!));
        foreach (var (name, number) in IsItem ? [] : oldKey.Record.Values ?? [])
        {
            if (key.Record.Values is { } values && !values.ContainsKey(name))
            {
                Differences.Add($"{place} may have the key {name} ({Number(number)}), and {key.Label} has lost that name. {Convert}");
            }
        }

        return TryCompare(oldKey, key, place);
    }

    private void CompareValues(RecordedType old, RecordedType current)
    {
        foreach (var (name, number) in old.Record.Values ?? [])
        {
            var label = $"{current.Label}.{name}";
            var values = current.Record.Values ?? [];
            if (values.TryGetValue(name, out var now) && now != number && old.Record.Kind == TypeKinds.Enum)
            {
                var remedy = $"Keep its number, with {name} = {Number(number)}" + (IsItem ? "." : $", or convert the JSON: {upgrade}");
                Differences.Add($"{label} was {Number(number)}, and is {Number(now)} now. {remedy}");
            }
            else if (!values.ContainsKey(name) && !IsDeclared(old, current, name))
            {
                // A value in its place could be a new name as well as a new meaning.
                var heir = old.Record.Kind == TypeKinds.Enum ? values.FirstOrDefault(one => one.Value == number).Key : null;
                var condition = heir is null ? "If no data has it" : $"If it may be read as {heir}";
                Differences.Add($"{label} ({Number(number)}) is gone. {condition}: {Removal.LineFor(label)}");
            }
        }
    }

    private void CompareMembers(RecordedType old, RecordedType current)
    {
        foreach (var member in old.Members)
        {
            var successor = Array.Find(current.Members, one => one.NameInData() == member.NameInData());
            var label = $"{current.Label}.{successor?.Name ?? member.Name}";
            if (IsItem && successor?.Name != member.Name && Array.Exists(current.Members, one => one.Name == member.Name))
            {
                Differences.Add($"{current.Label}.{member.Name} has another [Id] or position. {Drain}");
            }
            else if (successor is not null && HeirOfId(member, successor, current) is { } heir)
            {
                Differences.Add($"{label} had [Id({member.Id})], which {heir.Name} has now, so its data could belong to either. {Convert}");
            }
            else if (successor is not null && MovedTupleName(member, successor) is { } moved)
            {
                Differences.Add($"{moved} has another position in the tuple of {label}. {Convert}");
            }
            else if (successor is not null)
            {
                Compare(old.Part(member.Type), current.Part(successor.Type), label);
            }
            else if (!IsItem && !member.IsSetter && !IsDeclared(old, current, member.Name))
            {
                var keep = member.Id is { } id ? $"[Id({id})]" : $"[Newtonsoft.Json.JsonProperty(\"{member.Name}\")]";
                Differences.Add($"{label} is gone, or excluded. If it was renamed, add {keep} to it, after \"property:\" on a record's " +
                    $"parameter. To drop its values: {Removal.LineFor(label)}");
            }
        }

        foreach (var added in current.Members.Where(one => one.IsRequired && !old.Record.IsAbstract))
        {
            if (!Array.Exists(old.Members, one => one.NameInData() == added.NameInData()))
            {
                Differences.Add($"{current.Label}.{added.Name} is new and required. Give it a default value, or fill it in: {upgrade}");
            }
        }
    }

    private static MemberRecord? HeirOfId(MemberRecord old, MemberRecord successor, RecordedType current) =>
        old.Id is { } id && successor.Id is not null && successor.Id != id ? Array.Find(current.Members, one => one.Id == id) : null;

    private static string? MovedTupleName(MemberRecord old, MemberRecord successor) => old.TupleNames?.Index()
        .FirstOrDefault(one => one.Item is not null && successor.TupleNames?.Contains(one.Item) == true
            && successor.TupleNames.ElementAtOrDefault(one.Index) != one.Item).Item;

    private void CompareSubtypes(RecordedType old, RecordedType current)
    {
        foreach (var subtype in old.Subtypes)
        {
            // One from another assembly may only be missing from this silo.
            var mayBeElsewhere = !old.Record.IsUnion && TypeKeys.AssemblyOf(subtype.Key) != TypeKeys.AssemblyOf(old.Key);
            if (current.SuccessorOf(subtype) is { } successor)
            {
                Compare(subtype, successor, successor.Label);
            }
            else if (!mayBeElsewhere && !removals.Contains(subtype.Label))
            {
                Differences.Add($"{subtype.Label}, a subtype of {current.Label}, is gone. If it was renamed, add " +
                    $"[Alias(\"{subtype.Record.Alias ?? subtype.Label}\")] to it. If no state has one: {Removal.LineFor(subtype.Label)}");
            }
        }
    }

    private bool IsDeclared(RecordedType old, RecordedType current, string name) =>
        removals.Contains($"{current.Label}.{name}") || removals.Contains($"{old.Label}.{name}");
}
