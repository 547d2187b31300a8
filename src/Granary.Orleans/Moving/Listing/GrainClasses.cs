using Granary.Orleans.Storage;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Providers;
using Orleans.Runtime;

namespace Granary.Orleans.Moving.Listing;

/// <summary>The grain classes of this silo, and the states that they declare.</summary>
internal sealed class GrainClasses(IOptions<GrainTypeOptions> options, GrainTypeResolver types, DeclaredStates declared)
{
    /// <summary>The storages in which the application's classes declare states.</summary>
    public IReadOnlySet<string> Storages => field ??= All
        .Where(static one => !one.Class.IsFromOrleans())
        .SelectMany(static one => one.States.Select(static state => state.Storage))
        .ToHashSet();

    private IReadOnlyList<GrainClass> All => field ??= [.. options.Value.Classes.Select(Describe)];

    private ILookup<string, GrainClass> ByStateName => field ??= All
        .SelectMany(static one => one.States.Select(state => (state.Name, Class: one)).Distinct())
        .ToLookup(static one => one.Name, static one => one.Class);

    public DeclaredState[] StatesOf(GrainId grain) => declared.Of(grain);

    public IEnumerable<GrainClass> WithState(string stateName) => ByStateName[stateName];

    /// <summary>Returns null unless the storage is <c>PubSubStore</c>, and only Orleans' own grains declare states in it.</summary>
    public List<GrainClass>? SoleUsersOf(string storage) =>
        storage == ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME && !Storages.Contains(storage)
            && All.Where(one => Array.Exists(one.States, state => state.Storage == storage)).ToList() is [_, ..] users
            ? users
            : null;

    /// <summary>Whether a grain can have states that its class does not declare.</summary>
    public bool HasStateFactory(GrainType type) => All.Any(one => one.HasStateFactory && one.Type == type);

    private GrainClass Describe(Type grainClass)
    {
        var type = types.GetGrainType(grainClass);
        var parameters = grainClass.GetConstructors().SelectMany(static constructor => constructor.GetParameters());
        var hasFactory = parameters.Any(static parameter => parameter.ParameterType == typeof(IPersistentStateFactory));
        return new GrainClass(grainClass, type, declared.Of(grainClass), hasFactory);
    }
}

internal sealed record GrainClass(Type Class, GrainType Type, DeclaredState[] States, bool HasStateFactory);
