using System.Collections.Concurrent;
using System.Reflection;
using Granary.Client;
using Granary.Orleans.Due;
using Granary.Orleans.Indexes;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Storage;

namespace Granary.Orleans.Expiry;

/// <summary>Recognizes and clears the states that are still stored after their time. It activates no grain, and is thread-safe.</summary>
internal sealed class ExpiredStates(
    IEnumerable<StateExpiry> expiries, IndexKeys keys, IndexEntries entries, IndexReader reader, StoredStates states,
    StateContents contents, IServiceProvider services)
{
    // A caller clears this many itself, which is far less work than to check each state of its query.
    private static readonly RangeOptions Few = new() { Limit = 1000, KeysOnly = true, OmitsCount = true };

    private static readonly MethodInfo ReadAs =
        typeof(ExpiredStates).GetMethod(nameof(Read), BindingFlags.NonPublic | BindingFlags.Static)!;

    private readonly ConcurrentDictionary<Type, Func<IGrainStorage, StateAddress, CancellationToken, Task>> _readers = new();
    private readonly ConcurrentDictionary<Type, StateExpiry[]> _ofTypes = new();
    private readonly TimeProvider _clock = DueReaders.ClockOf(services);

    public bool MayExpire(Type type) => ExpiriesOf(type) is not [];

    public bool HasExpired(Type type, object? state) =>
        Array.Exists(ExpiriesOf(type), expiry => expiry.TimeOf(state) <= _clock.GetUtcNow());

    /// <summary>Returns whether a key has a state that has not expired. One that cannot be read has not.</summary>
    public async Task<bool> IsLive(Type type, Bytes key, CancellationToken cancellationToken)
    {
        foreach (var expiry in ExpiriesOf(type))
        {
            var stored = await entries.ReadValues(expiry.Index, key, cancellationToken);
            if (stored.ModRevision == 0 || (DateTimeOffset?)stored.Values.Values.SingleOrDefault() <= _clock.GetUtcNow())
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Clears the state of a key if it has expired.</summary>
    public async Task ClearIfExpired(Type type, Bytes key, CancellationToken cancellationToken)
    {
        if (!await IsLive(type, key, cancellationToken))
        {
            // Outside the caller's turn, in which the read could be taken for that of its own grain.
            await Task.Run(() => Clear(key, cancellationToken), cancellationToken);
        }
    }

    /// <summary>As <see cref="IndexEntries.FindOtherHolder"/>, but clears the holders that have expired.</summary>
    public async Task<Bytes?> FindLiveHolder(StateIndex index, string value, Bytes own, CancellationToken cancellationToken)
    {
        for (Bytes? previous = null; ;)
        {
            var holder = await entries.FindOtherHolder(index, value, own, cancellationToken);
            if (holder is not { } key || holder == previous || !MayExpire(index.StateType))
            {
                return holder;
            }

            await ClearIfExpired(index.StateType, key, cancellationToken);
            previous = holder;
        }
    }

    /// <summary>Returns true if no expired state of a type is stored any more, and false if some may be.</summary>
    public async Task<bool> TryClearAll(Type type, CancellationToken cancellationToken)
    {
        var now = _clock.GetUtcNow();
        foreach (var index in ExpiriesOf(type).Select(static expiry => expiry.Index))
        {
            var overdue = KeyRange.Between(IndexFolder.EntriesFolder, TimeText.KeyAfter(IndexFolder.EntriesFolder, now.UtcDateTime));
            if (await reader.TryRead(index, overdue, Few, cancellationToken) is not { Entries.HasMore: false } read)
            {
                return false;
            }

            try
            {
                var due = read.Entries.KeyValues.Select(static entry => entry.Key).Concat(read.Suspects);
                await DueWork.ForEach(due, entry => ClearOf(index, entry, cancellationToken));
            }
            catch (Exception) when (!cancellationToken.IsCancellationRequested)
            {
                // The index's reader meets that failure too, and reports it.
                return false;
            }
        }

        return true;
    }

    /// <summary>Clears the state of an entry that is due, unless it has another time by now.</summary>
    public Task ClearOf(StateIndex index, Bytes entry, CancellationToken cancellationToken)
    {
        var (value, key) = keys.Parse(index, entry);
        return index.IsObsolete(value) ? entries.Repair(index, key, [value], cancellationToken) : Clear(key, cancellationToken);
    }

    private static Task Read<T>(IGrainStorage storage, StateAddress address, CancellationToken cancellationToken) =>
        storage.ReadStateAsync(address.StateName, address.Grain, new GrainState<T>(), cancellationToken);

    private StateExpiry[] ExpiriesOf(Type type) =>
        _ofTypes.GetOrAdd(type, static (type, all) => [.. all.Where(expiry => expiry.Index.MayCover(type))], expiries);

    // Any read clears a state that has expired.
    private async Task Clear(Bytes key, CancellationToken cancellationToken)
    {
        var address = states.Parse(key) ?? throw new FormatException($"An expiry has an entry for {key}, which is no state. Delete it.");
        var type = contents.DeclaredTypeOf(address)
            ?? (await address.Storage.Read(key, cancellationToken) is { } stored ? contents.TypeOf(address, stored.Value) : null);
        if (type is not null)
        {
            var read = _readers.GetOrAdd(type, static type =>
                ReadAs.MakeGenericMethod(type).CreateDelegate<Func<IGrainStorage, StateAddress, CancellationToken, Task>>());
            await read(services.GetRequiredKeyedService<IGrainStorage>(address.Storage.Name), address, cancellationToken);
        }
    }
}
