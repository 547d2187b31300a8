using Granary.Orleans.Grains;
using Granary.Orleans.Queues.Subscribers;
using Granary.Orleans.Serialization;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Metadata;
using Orleans.Runtime;
using Orleans.Serialization.TypeSystem;

namespace Granary.Orleans.Models;

/// <summary>The records of this silo's grain classes, with the stored names that follow from a history.</summary>
internal sealed class SiloModel
{
    private readonly IServiceProvider _services;
    private readonly GrainModels _grains;
    private readonly JsonStateSerializer _serializer;
    private readonly Subtypes _subtypes = new();
    private readonly StateDescriber _states;
    private readonly ItemDescriber _items;
    private readonly StoredNames _names;

    // The types of its states, and of those that other silos have recorded.
    private readonly HashSet<Type> _roots = [];

    /// <param name="services">Those of the silo.</param>
    /// <param name="renamed">By a class's grain type, another that it is assumed to have.</param>
    public SiloModel(IServiceProvider services, Dictionary<string, string>? renamed = null)
    {
        _services = services;
        _grains = services.GetRequiredService<GrainModels>();
        _serializer = services.GetRequiredService<DefaultStateSerializer>().Serializer;
        _states = new StateDescriber(_serializer, _subtypes);
        _items = new ItemDescriber(_serializer.Names);
        Removals = Removal.NamesIn(services);
        _names = new StoredNames(_states.Records, Removals);

        var own = _grains.All.Where(static one => !TypeOrigin.IsFramework(one.Class)).ToList();
        var described = own.Select(Describe)
            .Select(one => renamed?.GetValueOrDefault(one.GrainType) is { } type ? one with { GrainType = type } : one);
        Classes = [.. described.OrderBy(static one => one.GrainType, StringComparer.Ordinal)];
    }

    /// <summary>After <see cref="Continue"/>, only those that can have stored data.</summary>
    public List<ClassRecord> Classes { get; }

    public ProgramRecord Program => field ??= new(
        _services.GetService<IHostEnvironment>()?.ApplicationName ?? "", [.. Classes.Select(static one => one.GrainType)]);

    /// <summary>Those that the history lacks. A class that has run before needs no comparison, which lets a rollback start.</summary>
    public List<ClassRecord> NewClasses { get; private set; } = [];

    public bool IsNewProgram { get; private set; }

    public IReadOnlySet<string> Removals { get; }

    /// <summary>Takes the stored names from a history, and returns itself. It must precede every other call.</summary>
    public SiloModel Continue(ModelHistory history)
    {
        PairWith(history);
        RefuseUpgradesOfParts();
        Classes.RemoveAll(one => Array.TrueForAll(one.States, static state => state.IsElsewhere)
            && one is { HasReminders: false, Namespaces: [] } && !history.Classes.Exists(old => old.GrainType == one.GrainType));
        var recorded = history.Classes.ToLookup(static one => one.GrainType);
        NewClasses = Classes.FindAll(one => !recorded[one.GrainType].Select(static old => old.Hash()).Contains(one.Hash()));
        IsNewProgram = !history.Programs.Exists(one => one.Name == Program.Name && one.GrainTypes.SequenceEqual(Program.GrainTypes));
        return this;
    }

    /// <summary>Whether the program has a class, even if this silo does not run it.</summary>
    public bool HasClass(string key) => _serializer.Names.Find(key) is not null;

    public string SourceNameOf(string key) => TypeOrigin.ShortName(StateUpgrade.SubjectOf(_states.Codecs[key].Type));

    /// <summary>Makes the serializer use the stored names. It runs before the first state is read.</summary>
    public void ApplyNames()
    {
        Dictionary<Type, string> stored = [];
        List<(string Name, Type Type)> former = [];
        foreach (var (key, codec) in _states.Codecs)
        {
            var record = _states.Records[key];
            former.AddRange(_names.FormerNamesOf(key).Select(name => (name, codec.Type)));
            if (record.StoredName is { } name)
            {
                stored[codec.Type] = name;
            }

            var renamed = (record.Members ?? []).Where(static one => one.StoredName is not null);
            _serializer.Codecs.FieldsOf(codec.Type)?.UseStoredNames(
                renamed.ToDictionary(static one => one.Name, static one => one.StoredName!), _names.RemovedFrom(key));
        }

        _serializer.Names.UseStoredNames(stored, former);
    }

    private string AddRoot(Type type)
    {
        _roots.Add(type);
        return _states.Add(type);
    }

    // Such a function would never run.
    private void RefuseUpgradesOfParts()
    {
        var upgraded = _roots.Select(StateUpgrade.SubjectOf).Concat(_roots).ToHashSet();
        foreach (var type in _services.GetServices<StateUpgrade>().Select(static one => one.Type).Where(one => !upgraded.Contains(one)))
        {
            if (_states.Codecs.ContainsKey(_serializer.Names.CurrentNameOf(type)))
            {
                throw new OrleansConfigurationException(
                    $"{type} has an upgrade, but is only a part of states. Declare the upgrade for the type of each such state.");
            }
        }
    }

    // A silo may query the states of a class that it lacks.
    private void PairWith(ModelHistory history)
    {
        var own = Classes.ToDictionary(static one => one.GrainType);
        Dictionary<string, List<RecordedType>> roots = [];
        foreach (var old in history.Classes)
        {
            foreach (var state in old.States.Where(static one => one.IsDescribed))
            {
                var key = own.TryGetValue(old.GrainType, out var current)
                    ? current.Find(state) is { IsDescribed: true } successor ? successor.Type : null
                    : _serializer.Names.Find(state.Type!) is { } type ? AddRoot(type) : null;
                if (key is not null)
                {
                    var earlier = new RecordedType(state.Type!, old.Types);
                    key = new RecordedType(key, _states.Records).ReaderOf(earlier).Key;
                    roots.TryAdd(key, []);
                    roots[key].Add(earlier);
                }
            }
        }

        foreach (var (key, earlier) in roots)
        {
            _names.Pair(key, earlier);
        }

        _names.Complete(history.Classes);
    }

    private ClassRecord Describe(GrainModel grain)
    {
        StateRecord[] states = [.. grain.States.Select(Describe)];
        SortedDictionary<string, string> items = new(StringComparer.Ordinal);
        var handled = (grain.Handler?.ItemTypes ?? []).Where(static one => !one.ContainsGenericParameters);
        foreach (var item in handled.SelectMany(one => _subtypes.Of(one).Prepend(one)).Where(ItemDescriber.IsGenerated))
        {
            items[_services.GetRequiredService<TypeConverter>().Format(item)] = _items.Add(item);
        }

        var interfaces = grain.Class.GetInterfaces().Where(static one => one.IsAssignableTo(typeof(IAddressable)));
        var properties = _services.GetRequiredService<GrainPropertiesResolver>().GetGrainProperties(grain.Type);
        return new ClassRecord(
            $"{grain.Type}",
            _serializer.Names.CurrentNameOf(grain.Class),
            [.. interfaces.Where(IsOfApplication).Select(static one => $"{one}").Order(StringComparer.Ordinal)],
            SubscriberRecord.Of(grain.Type, properties).Patterns,
            states,
            TypeKeys.Closure(states.Where(static one => one.IsDescribed).Select(static one => one.Type!), _states.Records),
            new(items),
            TypeKeys.Closure(items.Values, _items.Records))
        {
            KeyKind = KeyKindOf(grain.Class),
            HasReminders = grain.Class.IsAssignableTo(typeof(IRemindable)),
            HasStateFactory = grain.HasStateFactory,
        };

        static bool IsOfApplication(Type type) => !TypeOrigin.IsFramework(type) && type.Assembly != typeof(SiloModel).Assembly;
    }

    /// <summary>Returns null for strings, and for a class with interfaces of several kinds, which can have keys of each.</summary>
    public static string? KeyKindOf(Type grainClass)
    {
        var isText = Has(typeof(IGrainWithStringKey));
        var isInteger = Has(typeof(IGrainWithIntegerKey)) || Has(typeof(IGrainWithIntegerCompoundKey));
        var isGuid = Has(typeof(IGrainWithGuidKey)) || Has(typeof(IGrainWithGuidCompoundKey));
        return isText || isInteger == isGuid ? null : isInteger ? KeyKinds.Integer : KeyKinds.Guid;

        bool Has(Type kind) => grainClass.IsAssignableTo(kind);
    }

    private StateRecord Describe(DeclaredState state)
    {
        var storage = _grains.StoredNameOf(state.Storage);
        var record = new StateRecord(storage, state.Name) { IsElsewhere = !_grains.IsInGranary(state.Storage) };
        if (record.IsElsewhere || GenericSample.Of(state.Type) is not { } type)
        {
            return record;
        }

        _roots.Add(type);
        var content = DeclaredState.ContentOf(type);
        var options = _services.GetRequiredService<IOptionsMonitor<GranaryGrainStorageOptions>>().Get(storage);
        var isDescribed = options.GrainStorageSerializer == _serializer;
        return record with
        {
            Type = isDescribed ? _states.Add(type) : _serializer.Names.CurrentNameOf(type),
            Bases = [.. Subtypes.BasesOf(content).Append(content).Select(_serializer.Names.CurrentNameOf).Order(StringComparer.Ordinal)],
            Version = isDescribed ? _serializer.UpgradesOf(type).Length : 0,
            IsDescribed = isDescribed,
        };
    }
}
