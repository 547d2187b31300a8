using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Moving.Listing;
using Granary.Orleans.Moving.Phases;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Storage;

namespace Granary.Orleans.Moving;

/// <summary>Moves all states that the listing of one old storage has, and reads each back.</summary>
/// <remarks>It keeps the rules of <see cref="MovingGrainStorage"/>, so grains can move, change and clear their states meanwhile.</remarks>
internal sealed class ListedMove
{
    // Enough to fill the batches of reads and writes.
    private const int Concurrency = 256;

    // Stays within the connection pool of an old provider.
    private const int OldReads = 32;

    private readonly StoragePair _storages;
    private readonly OldStates _states;
    private readonly MoveTally _tally;
    private readonly IServiceProvider _services;
    private readonly IGranaryClient _client;
    private readonly MoveKeys _keys;
    private readonly PayloadConverter _converter;
    private readonly RowReader _reader;
    private readonly GranaryGrainStorage _verbatim;
    private readonly Condition _isUnfinished;

    public ListedMove(StoragePair storages, OldStates states, MoveTally tally, IServiceProvider services)
    {
        _storages = storages;
        _states = states;
        _tally = tally;
        _services = services;
        _client = services.GetRequiredService<IGranaryClient>();
        _keys = services.GetRequiredService<MoveKeys>();
        _converter = services.GetRequiredService<OldListings>().ConverterOf(storages);
        _reader = new RowReader(services.GetRequiredService<GranaryMoveOptions>(), states, _converter, tally);
        _isUnfinished = When.IsMissing(_keys.Finished(storages.Data));
        var pieceBytes = services.GetRequiredService<IOptionsMonitor<GranaryGrainStorageOptions>>().Get(storages.Name).PieceBytes;
        var options = new GranaryGrainStorageOptions { PieceBytes = pieceBytes, GrainStorageSerializer = new Verbatim() };
        _verbatim = ActivatorUtilities.CreateInstance<GranaryGrainStorage>(services, storages.Name, options);
    }

    public async Task Run(long expected, ILogger logger, CancellationToken cancellationToken)
    {
        var taken = await ReadTakenRows(cancellationToken);
        var concurrency = _states.HasHiddenRows ? OldReads : Concurrency;
        await new BulkCopy($"Moving the states of '{_storages.Name}' to Granary", logger) { Concurrency = concurrency, Expected = expected }
            .Run(_states.List(withPayloads: true, cancellationToken), (row, token) => Move(row, taken, token), cancellationToken);
    }

    private async Task<bool> Move(OldRow row, HashSet<UInt128> taken, CancellationToken cancellationToken)
    {
        var attribution = _states.Attribute(row);
        if (attribution.IsOutside(_storages.Name))
        {
            return false;
        }

        // A grain that has read the row is its owner, even if the application would spell its key otherwise.
        var owner = _reader.OwnerOf(attribution);
        var isTaken = IsTaken(row, attribution, owner, taken);
        if (isTaken && attribution.Doubt is not null && !await Exists(owner, cancellationToken))
        {
            _tally.CountChanged();
            return false;
        }

        if (owner is null)
        {
            _reader.CountUnknownOwner(row, attribution);
            return false;
        }

        return owner.Storage == _storages.Name && await Move(row, owner, isTaken, cancellationToken);
    }

    private async Task<bool> Move(OldRow row, RowOwner owner, bool isTaken, CancellationToken cancellationToken)
    {
        var key = KeyOf(owner);
        var tombstone = _keys.Tombstone(_storages.Name, owner.StateName, owner.Grain);
        var stored = isTaken ? await _verbatim.Read(key, cancellationToken) : null;
        var (expected, hasMoved) = (row.Payload, false);
        if (stored is null)
        {
            if (_reader.Convert(row, owner) is not var (value, _) || !await IsCurrent(row, owner, cancellationToken))
            {
                return false;
            }

            expected = value;
            hasMoved = await TryWrite(owner, value, tombstone, cancellationToken);
            stored = await _verbatim.Read(key, cancellationToken);
        }

        if (stored is not null && stored.Value == expected)
        {
            _tally.CountMoved();
        }
        else if (stored is { Version: > 1 } || await StoreBatcher.Of(_client).Get(tombstone, cancellationToken) is not null)
        {
            _tally.CountChanged();
        }
        else if (stored is not null && (owner.Type is null || _converter.MayBeEqual(owner.Type, row.Payload, stored.Value)))
        {
            _tally.CountMoved();
        }
        else if (await IsCurrent(row, owner, cancellationToken))
        {
            _tally.CountRemaining(row, "Granary has another value, which its grain has not written since it moved. Save it in its grain.");
        }

        return hasMoved;
    }

    // A row that another has replaced is left out. If the provider finds none, its options may be wrong, so the row remains.
    private async Task<bool> IsCurrent(OldRow row, RowOwner owner, CancellationToken cancellationToken)
    {
        if (!_states.HasHiddenRows)
        {
            return true;
        }

        if (await _converter.ReadOld(owner, cancellationToken) is not var (etag, value))
        {
            _tally.CountRemaining(row, "The old provider does not find it. If the old release does, use its options, such as HashPicker.");
            return false;
        }

        return etag == row.ETag && _converter.MayBeEqual(owner.Type!, row.Payload, value);
    }

    // Grains of several classes can read one row, so a read by one does not show that the others have no use for it.
    private bool IsTaken(OldRow row, Attribution attribution, RowOwner? chosen, HashSet<UInt128> taken) => attribution.HasSeveralClasses
        ? (chosen is null ? attribution.Owners : [chosen]).All(one => taken.Contains(HashWithClass(one.StateName, one.Grain)))
        : attribution.Owners.Select(one => _states.RowOf(one.StateName, one.Grain)).Append(row.Key).Select(Hashes.Of).Any(taken.Contains);

    private UInt128 HashWithClass(string stateName, GrainId grain) => Hashes.Of($"{grain.Type} {_states.RowOf(stateName, grain)}");

    private Bytes KeyOf(RowOwner owner) => _verbatim.KeyOf(owner.StateName, owner.Grain);

    private async Task<bool> Exists(RowOwner? owner, CancellationToken cancellationToken) =>
        owner is not null && await _verbatim.Read(KeyOf(owner), cancellationToken) is not null;

    private async Task<bool> TryWrite(RowOwner owner, Bytes value, string tombstone, CancellationToken cancellationToken)
    {
        try
        {
            var state = new GrainState<BinaryData>(new BinaryData(value.Memory));
            Condition[] guards = [When.IsMissing(tombstone), _isUnfinished];
            await _verbatim.WriteStateAsync(owner.StateName, owner.Grain, state, guards, cancellationToken);
            return true;
        }
        catch (InconsistentStateException)
        {
            // Its grain has moved or cleared it.
            return false;
        }
    }

    // The rows for which Granary has a state or a tombstone, in any storage that may share this database.
    private async Task<HashSet<UInt128>> ReadTakenRows(CancellationToken cancellationToken)
    {
        var siblings = _states.Storage.Siblings.Select(_services.GetRequiredService<MovedStorages>().Find).OfType<StoragePair>();
        return await siblings.ToAsyncEnumerable()
            .SelectMany(pair => StoredState.List(_client, pair.Own, withValues: false, cancellationToken)
                .Concat(StoredState.List(_client, _keys.TombstonesOf(pair.Name), suffix: "", withValues: false, cancellationToken)))
            .SelectMany(state => (UInt128[])[Hashes.Of(_states.RowOf(state.Name, state.Grain)), HashWithClass(state.Name, state.Grain)])
            .ToHashSetAsync(comparer: null, cancellationToken);
    }

    private sealed class Verbatim : IGrainStorageSerializer
    {
        public BinaryData Serialize<T>(T? input) => (BinaryData)(object)input!;

        public T Deserialize<T>(BinaryData input) => (T)(object)input;
    }
}
