using Granary.Client;

namespace Granary.Orleans.Moving.Phases;

/// <summary>The keys of a move at one revision.</summary>
internal sealed class MoveProgress
{
    private readonly IGranaryClient _client;
    private readonly MoveKeys _keys;
    private readonly Dictionary<string, KeyValue> _stored;

    private MoveProgress(IGranaryClient client, MoveKeys keys, Dictionary<string, KeyValue> stored)
    {
        _client = client;
        _keys = keys;
        _stored = stored;
        Record = stored.TryGetValue(keys.Record, out var record) ? MoveRecord.Decode(record.Value) : new MoveRecord();
    }

    public MoveRecord Record { get; }

    /// <summary>Whether 0.2.0-alpha.0.1373 has begun the move. It has one phase for all providers, and does not name them.</summary>
    public bool IsUnrecorded => Has(_keys.Phase) && !Has(_keys.Record);

    /// <summary>Holds until a start has begun, repeated or reversed the move.</summary>
    public Condition[] Unchanged =>
        [When.ModRevision(_keys.Record) == RevisionOf(_keys.Record), When.ModRevision(_keys.Phase) == RevisionOf(_keys.Phase)];

    /// <summary>The data that has taken part in a move in either direction, or that a move has left out.</summary>
    public IEnumerable<MovedData> Recorded =>
        Record.Providers.Keys.Union(NamesIn(_keys.CopiesBack)).Union(NamesIn(_keys.Exclusions)).Select(MovedData.OfFolder);

    public IEnumerable<string> ReturningSilos => NamesIn(_keys.ReturningSilos);

    public static async Task<MoveProgress> Read(IGranaryClient client, MoveKeys keys, CancellationToken cancellationToken)
    {
        var read = await client.Txn().Then([.. keys.Progress.Select(static range => Op.Range(range))]).CommitAsync(cancellationToken);
        var stored = read.Results.SelectMany(static result => result.Range!.KeyValues);
        return new MoveProgress(client, keys, stored.ToDictionary(static one => one.Key.ToString()));
    }

    public bool Has(string key) => _stored.ContainsKey(key);

    /// <param name="data">The provider's data.</param>
    /// <param name="role">What this start would do with it.</param>
    /// <param name="isMove">Whether this start moves any provider.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    public async Task<MovePhase> PhaseOf(MovedData data, ProviderRole role, bool isMove, CancellationToken cancellationToken)
    {
        if (Has(_keys.CopiedBack(data)))
        {
            return MovePhase.Left;
        }

        if (Record.Of(data) is { } recorded)
        {
            var finished = ValueOf(_keys.Finished(data));
            return recorded.IsRehearsal ? MovePhase.Rehearsal : finished is null ? MovePhase.Moving : Enum.Parse<MovePhase>(finished);
        }

        var hasData = (await _client.RangeAsync(_keys.Of(data), RangeOptions.FirstKey, cancellationToken)).KeyValues.Count > 0;
        var withoutData = Has(_keys.Excluded(data)) ? MovePhase.Excluded : MovePhase.None;
        return UnrecordedPhaseOf(role, isMove, hasData) ?? (hasData ? MovePhase.Native : withoutData);
    }

    // That move has included the providers that this start moves. Without a move in this start, it may have included any.
    private MovePhase? UnrecordedPhaseOf(ProviderRole role, bool isMove, bool hasData)
    {
        if (!IsUnrecorded)
        {
            return null;
        }

        var phase = ValueOf(_keys.Phase) == MoveKeys.Rehearsal ? MovePhase.Rehearsal
            : Has(_keys.AllFinished) ? MovePhase.Unchecked
            : MovePhase.Moving;
        var mayBeIncluded = ValueOf(_keys.Phase) != MoveKeys.MovedBack && (phase != MovePhase.Unchecked || hasData);
        var isIncluded = isMove ? role is ProviderRole.MoveIn or ProviderRole.Rehearsal or ProviderRole.MoveBack : mayBeIncluded;
        return isIncluded ? phase : null;
    }

    private IEnumerable<string> NamesIn(string folder) =>
        _stored.Keys.Where(key => key.StartsWith(folder, StringComparison.Ordinal)).Select(key => key[folder.Length..]);

    private string? ValueOf(string key) => _stored.GetValueOrDefault(key)?.Value.ToString();

    private long RevisionOf(string key) => _stored.GetValueOrDefault(key)?.ModRevision ?? 0;
}
