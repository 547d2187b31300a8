using Granary.Client;
using Granary.Orleans.Indexes;
using Granary.Orleans.Queries;
using Orleans.Runtime;

namespace Granary.Orleans.Testing;

/// <summary>A <see cref="GrainStates"/> for unit tests, whose queries find the states that the test sets. It is not thread-safe.</summary>
/// <example>
/// <code>
/// var states = new TestGrainStates().AddIndex&lt;Account&gt;("email", account =&gt; account.Email);
/// states.Set(typeof(AccountGrain), "ann", new Account { Email = "ann@example.com" });
/// </code>
/// </example>
public sealed class TestGrainStates : GrainStates
{
    private readonly Catalog _catalog;

    /// <summary>Starts without states and indexes.</summary>
    public TestGrainStates()
        : this(new Catalog())
    {
    }

    private TestGrainStates(Catalog catalog)
        : base(catalog) => _catalog = catalog;

    /// <summary>Declares an index, as <c>AddGranaryIndex</c> does. A test sets its states itself, so none is unique.</summary>
    public TestGrainStates AddIndex<TState>(string name, Func<TState, object?> selector, bool ignoreCase = false)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        ArgumentNullException.ThrowIfNull(selector);
        _catalog.Declared.Add(StateIndex.Of(name, selector, isUnique: false, ignoreCase, version: 0));
        return this;
    }

    /// <summary>Sets a grain's state, or clears it for null. Queries return this object, and not a copy.</summary>
    /// <param name="grainClass">The class of the grain.</param>
    /// <param name="key">The grain's key. Guids and numbers are in the hexadecimal form of a grain ID.</param>
    /// <param name="state">The state.</param>
    /// <param name="stateName">Tells several states of one grain apart.</param>
    /// <returns>The grain's ID in the results, with the type that Orleans derives from the name of a class.</returns>
    public GrainId Set(Type grainClass, string key, object? state, string stateName = "state")
    {
        ArgumentNullException.ThrowIfNull(grainClass);
        ArgumentException.ThrowIfNullOrEmpty(key);
        var name = grainClass.Name.ToLowerInvariant();
        var grain = GrainId.Create(name.Length > 5 && name.EndsWith("grain", StringComparison.Ordinal) ? name[..^5] : name, key);
        _catalog.States.RemoveAll(one => (one.Class, one.Grain, one.Name) == (grainClass, grain, stateName));
        _catalog.States.AddRange(state is null ? [] : [new Stored(grainClass, grain, stateName, state)]);
        return grain;
    }

    private sealed record Stored(Type Class, GrainId Grain, string Name, object State);

    private sealed class Catalog : IStateCatalog, IStateChanges
    {
        private readonly HashSet<string> _updates = [];

        public List<StateIndex> Declared { get; } = [];

        public List<Stored> States { get; } = [];

        public IEnumerable<StateIndex> Indexes => Declared;

        public IStateChanges Changes => this;

        public (IStateSource<TState> Source, KeyRange Range) List<TState>(Type grainClass, string keyPrefix, string? stateName)
        {
            if (!grainClass.IsClass)
            {
                throw new ArgumentException($"Name a grain class, and not {grainClass.Name}.", nameof(grainClass));
            }

            var listed = States.Where(one => one.Class == grainClass && one.State is TState && one.Name == (stateName ?? one.Name))
                .Where(one => one.Grain.Key.ToString().StartsWith(keyPrefix, StringComparison.Ordinal));
            return SourceOf<TState>(listed);
        }

        public (IStateSource<TState> Source, KeyRange Range) Of<TState>(GrainId grain, string? stateName) =>
            SourceOf<TState>(States.Where(one => one.Grain == grain && one.State is TState && one.Name == (stateName ?? one.Name)));

        public IStateSource<TState> Find<TState>(StateIndex index, IndexRange range) => new Source<TState>(States.SelectMany(one =>
        {
            var values = index.ValuesOf(one.State).Keys;
            range.RequireKinds(index, index.Kinds);
            return values.Select(value => ((Bytes)$"{IndexFolder.EntriesFolder}{value}{one.Name}/{one.Grain}/", one));
        }));

        public Task<IndexStatus> StatusOf(StateIndex index, CancellationToken cancellationToken) =>
            Task.FromResult(new IndexStatus(IsComplete: true, $"The {index} is complete.", Duplicates: []));

        // The entries are computed for each query.
        public Task Drop(Type stateType, string index, CancellationToken cancellationToken) => Task.CompletedTask;

        // The states are the test's own objects, which a dry run of a function could change.
        public async Task<ChangeResult<TState>> Run<TState>(StateChange<TState> change, CancellationToken cancellationToken)
        {
            if (change.Options.IsDryRun)
            {
                throw new NotSupportedException("TestGrainStates has no dry run. Test it with a silo.");
            }

            var read = change.Source.Read(change.Range, new SourceRead(int.MaxValue, WithStates: true, false), cancellationToken);
            var found = await read.Select(static item => (item.Found!.GrainId, item.Found.StateName)).ToListAsync(cancellationToken);
            var isNew = change.Name is null || _updates.Add(change.Name);
            var changed = States.FindAll(one => isNew && found.Contains((one.Grain, one.Name)));
            States.RemoveAll(changed.Contains);
            States.AddRange(change.Update is { } update ? changed.Select(one => one with { State = update((TState)one.State)! }) : []);
            return new ChangeResult<TState>(new ChangeCounts(changed.Count, Unchanged: 0, Failed: 0), Failures: [], Samples: []);
        }

        public Task<bool> Forget(string name, CancellationToken cancellationToken) => Task.FromResult(_updates.Remove(name));

        private static (IStateSource<TState>, KeyRange) SourceOf<TState>(IEnumerable<Stored> listed) =>
            (new Source<TState>(listed.Select(static one => ((Bytes)$"/{one.Grain.Key}/{one.Name}", one))), KeyRange.Prefix("/"));
    }

    private sealed class Source<TState>(IEnumerable<(Bytes Key, Stored Stored)> entries) : IStateSource<TState>
    {
        public IAsyncEnumerable<SourceItem<TState>> Read(KeyRange range, SourceRead read, CancellationToken cancellationToken)
        {
            var inRange = entries.Where(one => range.Key <= one.Key && one.Key < range.End).OrderBy(static one => one.Key);
            var all = (read.IsDescending ? inRange.Reverse() : inRange).ToList();
            return all.Select((one, i) => new SourceItem<TState>(
                one.Key,
                new FoundState<TState>(one.Stored.Grain, one.Stored.Name, read.WithStates ? (TState)one.Stored.State : default),
                HasMore: i < all.Count - 1)).ToAsyncEnumerable();
        }
    }
}
