namespace Granary.Orleans.Models;

/// <summary>A recorded type, with the types that its members name.</summary>
internal sealed record RecordedType(string Key, IReadOnlyDictionary<string, TypeRecord> All)
{
    public TypeRecord Record => All[Key];

    public string Label => Removal.LabelOf(Key);

    public string ShortName => TypeKeys.ShortNameOf(Key);

    public string StoredName => Record.StoredName ?? Key;

    public MemberRecord[] Members => Record.Members ?? [];

    public RecordedType NotNullable => Record.Kind == TypeKinds.Nullable ? Part(Record.Item!) : this;

    public RecordedType[] Subtypes => Array.ConvertAll(Record.Subtypes ?? [], Part);

    public RecordedType Part(string key) => new(key, All);

    /// <summary>Returns this type or the subtype that continues an earlier one, or null.</summary>
    public RecordedType? SuccessorOf(RecordedType earlier)
    {
        RecordedType[] candidates = Record.IsAbstract ? Subtypes : [this, .. Subtypes];
        Predicate<RecordedType>[] rules =
        [
            one => one.Key == earlier.Key || one.StoredName == earlier.StoredName,
            one => one.Record.Alias is { } alias && (alias == earlier.Record.Alias || alias.Replace('+', '.') == earlier.Label),
            one => one.ShortName == earlier.ShortName,
        ];
        foreach (var rule in rules)
        {
            if (Array.FindAll(candidates, rule) is [var only])
            {
                return only;
            }
        }

        return null;
    }

    /// <summary>Returns the type that reads the root of a state. That names its type, so it may have become a subtype.</summary>
    public RecordedType ReaderOf(RecordedType earlier) =>
        !Record.IsUnion && Record.Subtypes?.Contains(earlier.Key) == true ? Part(earlier.Key) : this;

    /// <summary>Returns its name as C# has it.</summary>
    public override string ToString() => Record switch
    {
        { Kind: TypeKinds.Nullable } => $"{NotNullable}?",
        { Kind: TypeKinds.Map } => $"{ShortName}<{Part(Record.Key!).ShortName}, {Part(Record.Item!).ShortName}>",
        { IsAbstract: true } => $"the abstract {ShortName}",
        { IsStruct: true } => $"the struct {ShortName}",
        _ when Key.Split(',')[0] is [.., '[', ']'] => $"{ShortName}[]",
        { Kind: TypeKinds.List or TypeKinds.Stack } => $"{ShortName}<{Part(Record.Item!).ShortName}>",
        _ => Key.EndsWith(StateDescriber.WithConverter, StringComparison.Ordinal) ? ShortName + StateDescriber.WithConverter : ShortName,
    };
}
