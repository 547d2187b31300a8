using Granary.Orleans.Serialization.Objects;

namespace Granary.Orleans.Models;

/// <summary>Gives this release's types and members the names under which earlier ones have stored them.</summary>
/// <remarks>A stored name never changes, so two releases read each other's states, and neither needs to know of the other.</remarks>
/// <param name="types">This release's. It sets their stored names.</param>
/// <param name="removals">The names that the application has declared as removed.</param>
internal sealed class StoredNames(Dictionary<string, TypeRecord> types, IReadOnlySet<string> removals)
{
    // By the key of a type, the recorded ones whose data it reads, the newest first.
    private readonly Dictionary<string, List<RecordedType>> _earlier = [];
    private readonly HashSet<(string, RecordedType)> _paired = [];

    /// <summary>Records that a type takes the place of earlier ones, and follows their members.</summary>
    public void Pair(string key, IEnumerable<RecordedType> predecessors)
    {
        var type = new RecordedType(key, types).NotNullable;
        var added = predecessors.Select(static one => one.NotNullable)
            .Where(one => one.Record.Kind == type.Record.Kind && _paired.Add((type.Key, one))).ToList();
        if (added is [])
        {
            return;
        }

        PairParts(type, added, static record => record.Item);
        PairParts(type, added, static record => record.Key);
        if (type.Record.Kind != TypeKinds.Object)
        {
            return;
        }

        _earlier[type.Key] = [.. EarlierOf(type.Key), .. added];
        NameMembers(type);
        foreach (var member in type.Members)
        {
            Pair(member.Type, added.SelectMany(one =>
                one.Members.Where(old => old.NameInData() == member.StoredName).Select(old => one.Part(old.Type))));
        }

        foreach (var successors in added.SelectMany(static one => one.Subtypes).GroupBy(one => type.SuccessorOf(one)?.Key))
        {
            if (successors.Key is { } successor)
            {
                Pair(successor, successors);
            }
        }
    }

    /// <summary>Names the rest. A type that is new in a state keeps the names that it has in another.</summary>
    public void Complete(IReadOnlyList<ClassRecord> history)
    {
        foreach (var key in types.Where(one => one.Value.Kind == TypeKinds.Object && !_earlier.ContainsKey(one.Key)).Select(one => one.Key))
        {
            Pair(key, history.Where(one => one.Types.ContainsKey(key)).Select(one => new RecordedType(key, one.Types)));
        }

        foreach (var (key, earlier) in _earlier)
        {
            var name = earlier[Math.Max(earlier.FindIndex(one => one.Key == key), 0)].StoredName;
            types[key].StoredName = name == key ? null : name;
            NameNewMembers(new RecordedType(key, types), earlier);
        }
    }

    /// <summary>Returns the other names that a <c>$type</c> can have for a type.</summary>
    public IEnumerable<string> FormerNamesOf(string key) =>
        EarlierOf(key).Select(static one => one.StoredName).Where(name => name != key).Distinct();

    /// <summary>Returns the stored names of a type's members that are declared as removed.</summary>
    public IEnumerable<string> RemovedFrom(string key)
    {
        var type = new RecordedType(key, types);
        var recorded = EarlierOf(key).SelectMany(one => one.Members.Where(old => IsRemoved(type, one, old)));
        var declared = removals.Where(one => one.StartsWith($"{type.Label}.", StringComparison.Ordinal));
        return [.. recorded.Select(static one => one.NameInData()), .. declared.Select(one => one[(type.Label.Length + 1)..])];
    }

    private static bool AreAlike(string one, string other) => TypeFields.Stem(one) == TypeFields.Stem(other);

    // An earlier release would take a new member for its own of that name.
    private static void NameNewMembers(RecordedType type, List<RecordedType> earlier)
    {
        var taken = earlier.SelectMany(static one => one.Members).SelectMany(static old => new[] { old.Name, old.NameInData() });
        var stems = taken.Select(TypeFields.Stem).ToHashSet();
        foreach (var member in type.Members)
        {
            var name = member.StoredName ?? member.Name;
            for (var number = 2; member.StoredName is null && stems.Contains(TypeFields.Stem(name)); number++)
            {
                name = $"{member.Name}#{number}";
            }

            member.StoredName = name == member.Name ? null : name;
        }
    }

    private List<RecordedType> EarlierOf(string key) => _earlier.GetValueOrDefault(key) ?? [];

    private bool IsRemoved(RecordedType type, RecordedType earlier, MemberRecord old) =>
        removals.Contains($"{type.Label}.{old.Name}") || removals.Contains($"{earlier.Label}.{old.Name}");

    private void PairParts(RecordedType type, List<RecordedType> added, Func<TypeRecord, string?> part)
    {
        if (part(type.Record) is { } key)
        {
            Pair(key, added.Where(one => part(one.Record) is not null).Select(one => one.Part(part(one.Record)!)));
        }
    }

    // Each rule is tried on the whole history before the next, so a release that has run before gets its own names again.
    private void NameMembers(RecordedType type)
    {
        Func<MemberRecord, RecordedType, MemberRecord, bool>[] rules =
        [
            static (member, _, old) => member.Name == old.Name && member.Id == old.Id,
            static (member, _, old) => member.Name == old.Name,
            static (member, _, old) => AreAlike(member.Name, old.Name),
            (member, owner, old) => old.Id is not null && member.Id == old.Id && !IsRemoved(type, owner, old),
            (member, owner, old) => member.Name == old.StoredName && !IsRemoved(type, owner, old),
        ];
        var claimed = type.Members.Select(static one => one.StoredName).ToHashSet();
        foreach (var rule in rules)
        {
            foreach (var owner in _earlier[type.Key])
            {
                foreach (var member in type.Members.Where(static one => one.StoredName is null))
                {
                    var found = Array.FindAll(owner.Members, old => !claimed.Contains(old.NameInData()) && rule(member, owner, old));
                    if (found is [var old] && type.Members.Count(one => one.StoredName is null && rule(one, owner, old)) == 1)
                    {
                        claimed.Add(member.StoredName = old.NameInData());
                    }
                }
            }
        }
    }
}
