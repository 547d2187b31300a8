using Granary.Client;
using Granary.Orleans.Indexes;
using Orleans.Runtime;

namespace Granary.Orleans.Queries;

/// <summary>Where <see cref="GrainStates"/> finds its states: in a silo's store, or in a test's memory.</summary>
internal interface IStateCatalog
{
    IEnumerable<StateIndex> Indexes { get; }

    IStateChanges Changes { get; }

    /// <exception cref="ArgumentException">The class does not declare exactly one such state.</exception>
    (IStateSource<TState> Source, KeyRange Range) List<TState>(Type grainClass, string keyPrefix, string? stateName);

    /// <inheritdoc cref="List" path="/exception"/>
    (IStateSource<TState> Source, KeyRange Range) Of<TState>(GrainId grain, string? stateName);

    IStateSource<TState> Find<TState>(StateIndex index, IndexRange range);

    Task<IndexStatus> StatusOf(StateIndex index, CancellationToken cancellationToken);

    Task Drop(Type stateType, string index, CancellationToken cancellationToken);
}
