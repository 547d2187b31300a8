namespace Granary.Orleans.Models;

/// <summary>Compares a silo's model with the recorded ones. It reads no data, so each difference says which would make it count.</summary>
internal sealed class ModelComparison(SiloModel silo, ModelHistory history)
{
    private readonly List<Difference> _differences = [];

    public static List<Difference> Run(SiloModel silo, ModelHistory history)
    {
        var comparison = new ModelComparison(silo, history);
        var recorded = history.Classes.ToLookup(static one => one.GrainType);
        foreach (var current in silo.NewClasses)
        {
            foreach (var old in recorded[current.GrainType])
            {
                comparison.CompareStates(old, current);
                comparison.CompareItems(old, current);
            }
        }

        if (silo.IsNewProgram)
        {
            comparison.FindDroppedClasses(added: [.. silo.Classes.Where(one => !recorded.Contains(one.GrainType))]);
        }

        return comparison._differences;
    }

    /// <summary>Returns the differences that the next start would find, once each renamed class has its old grain type.</summary>
    public static List<Difference> RunAfterRenames(IServiceProvider services, ModelHistory history, List<Difference> found)
    {
        var renamed = found.Where(static one => one.Successor is not null).DistinctBy(static one => one.Successor)
            .ToDictionary(static one => one.Successor!, static one => one.Old.GrainType);
        return renamed.Count == 0 ? [] : Run(new SiloModel(services, renamed).Continue(history), history);
    }

    /// <summary>Returns the message of a refusal.</summary>
    public static string Describe(IEnumerable<Difference> differences) =>
        "This release would lose or misread data. See \"Changing your application\".\n" +
        string.Join('\n', differences.Select(static one => $"- {one.Text}").Distinct());

    private static bool IsSuccessor(ClassRecord old, ClassRecord added, bool isSameProgram)
    {
        if (added.Interfaces.Intersect(old.Interfaces).Any())
        {
            return true;
        }

        var hasSameStates = old.States.Select(static one => one.Name).SequenceEqual(added.States.Select(static one => one.Name));
        return isSameProgram && hasSameStates && old.Namespaces is not [] && old.Namespaces.SequenceEqual(added.Namespaces);
    }

    private void CompareStates(ClassRecord old, ClassRecord current)
    {
        var label = Removal.LabelOf(current.Class);
        foreach (var state in old.States.Where(static one => !one.IsElsewhere))
        {
            var texts = current.Find(state) is { } successor
                ? CompareTypes(state, old, successor, current)
                : DescribeMissing(state, label, current);
            _differences.AddRange(texts.Select(text => new Difference(text, old) { States = [state] }));
        }
    }

    private List<string> DescribeMissing(StateRecord state, string label, ClassRecord current)
    {
        var name = $"{label}.{state.Name}";
        if (current.HasStateFactory || silo.Removals.Contains(name))
        {
            return [];
        }

        return
        [
            $"{label} has lost the state '{state.Name}' in the storage '{state.Storage}'. If it was renamed, declare it with " +
            $"[PersistentState(\"{state.Name}\", \"{state.Storage}\")]. To leave it unused: {Removal.LineFor(name)}",
        ];
    }

    private List<string> CompareTypes(StateRecord state, ClassRecord old, StateRecord successor, ClassRecord current)
    {
        if (!state.IsDescribed || !successor.IsDescribed || successor.Version > state.Version)
        {
            return [];
        }

        var (earlier, type) = (new RecordedType(state.Type!, old.Types), new RecordedType(successor.Type!, current.Types));
        var call = $"AddGranaryUpgrade<{silo.SourceNameOf(type.Key)}>";
        if (successor.Version < state.Version)
        {
            return [$"{type.Label} is stored in version {state.Version}. Keep all calls of {call}, because older states need them."];
        }

        var comparison = new TypeComparison(silo.Removals, $"silo.{call}({successor.Version + 1}, json => ...);");
        comparison.Compare(earlier, type.ReaderOf(earlier), $"The state '{state.Name}' of {Removal.LabelOf(current.Class)}");
        return comparison.Differences;
    }

    // An item whose type no handler takes becomes a dead letter.
    private void CompareItems(ClassRecord old, ClassRecord current)
    {
        foreach (var (name, key) in old.Items.Where(one => current.Items.ContainsKey(one.Key)))
        {
            var comparison = new TypeComparison(silo.Removals, upgrade: null);
            var type = new RecordedType(current.Items[name], current.ItemTypes);
            comparison.Compare(new RecordedType(key, old.ItemTypes), type, type.Label);
            _differences.AddRange(comparison.Differences.Select(text =>
                new Difference($"Items of {type.Label} are waiting, and {text}", old) { Item = name }));
        }
    }

    // A class that this silo lacks may live on another: in another program, or in this one with other settings.
    private void FindDroppedClasses(ClassRecord[] added)
    {
        var own = history.Programs.FindAll(one => one.Name == silo.Program.Name);
        var others = history.Programs.Where(one => one.Name != silo.Program.Name).DistinctBy(static one => one.Name).ToList();
        var isSameProgram = own is not [];
        var dropped = isSameProgram
            ? own.SelectMany(static one => one.GrainTypes).Except(others.SelectMany(static one => one.GrainTypes))
            : others.Select(one => one.GrainTypes.Except(silo.Program.GrainTypes).ToList()).Where(one => one.Count <= added.Length)
                .SelectMany(static one => one);
        foreach (var type in dropped.Except(silo.Program.GrainTypes))
        {
            var versions = history.Classes.FindAll(one => one.GrainType == type);
            if (versions is [] || versions.Exists(one => silo.Removals.Contains(Removal.LabelOf(one.Class))))
            {
                continue;
            }

            var successor = Array.Find(added, one => IsSuccessor(versions[0], one, isSameProgram));
            if (successor is not null || (isSameProgram && !silo.HasClass(versions[0].Class)))
            {
                AddDropped(versions, successor);
            }
        }
    }

    private void AddDropped(List<ClassRecord> versions, ClassRecord? successor)
    {
        var old = versions[0];
        var label = Removal.LabelOf(old.Class);
        var renamed = successor is null ? "If it was renamed" : $"If {Removal.LabelOf(successor.Class)} replaces it";
        var text = $"The grain class {label} is gone. {renamed}, add [GrainType(\"{old.GrainType}\")] to that class. " +
            $"If it is removed, or runs on other silos: {Removal.LineFor(label)}";
        _differences.Add(new Difference(text, old)
        {
            IsOfClass = true,
            Successor = successor?.GrainType,
            States = [.. versions.SelectMany(static one => one.States).Where(static one => !one.IsElsewhere)],

            // During a deployment, both classes would handle each item.
            IsCertain = successor is not null && successor.Namespaces.Intersect(old.Namespaces).Any(),
        });
    }
}

/// <param name="Text">What has changed, and the remedy.</param>
/// <param name="Old">The record that differs.</param>
internal sealed record Difference(string Text, ClassRecord Old)
{
    /// <summary>It counts if a grain has stored one of these.</summary>
    public StateRecord[] States { get; init; } = [];

    /// <summary>It counts if an item waits whose type has this name.</summary>
    public string? Item { get; init; }

    /// <summary>Whether the whole class is gone, so that its reminders count too.</summary>
    public bool IsOfClass { get; init; }

    /// <summary>The grain type of a new class that seems to replace that one, or null.</summary>
    public string? Successor { get; init; }

    /// <summary>Whether it counts without any data.</summary>
    public bool IsCertain { get; init; }
}
