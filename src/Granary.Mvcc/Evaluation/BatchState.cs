using Granary.Mvcc.Errors;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>
/// The state of the keyspace after a batch's requests so far, and what their outcomes depend on. The current request's changes are kept by <see cref="Keep"/>
/// or rolled back by <see cref="Undo"/>.
/// </summary>
internal sealed class BatchState(IKeyspaceView committed)
{
    // Limits the values that one request retains through ignore_value. They are logged like other values, and a record cannot hold more.
    private const long MaxKeptBytes = 64 << 20;

    // The effects of the current request.
    private readonly List<Effect> _effects = [];
    private long _keptBytes;

    public BatchView View { get; } = new(committed);

    /// <summary>The effects of each request that changed something, in order.</summary>
    public List<IReadOnlyList<Effect>> Commits { get; } = [];

    /// <summary>The revision of the first commit; the others follow it without a gap.</summary>
    public long FirstRevision { get; set; } = committed.Revision + 1;

    /// <summary>The total number of key changes in all commits.</summary>
    public long ChangeCount { get; private set; }

    /// <summary>The size in bytes of the superseded values.</summary>
    public long SupersededBytes { get; private set; }

    /// <summary>Whether an outcome depends on the number of one of this batch's own revisions.</summary>
    public bool ReliesOnFirstRevision { get; set; }

    public LeaseReadWriteSet Leases { get; } = new();

    /// <summary>What the batch adds to the quotas; null if there are none.</summary>
    public QuotaLedger? Quotas { get; } = committed.Limits.Quotas.Count > 0 ? new QuotaLedger(committed) : null;

    /// <summary>Called with the number of additional bytes read for the responses. It may throw to abort the request.</summary>
    public Action<long>? OnRead { get; set; }

    // The revision of the current request's changes.
    private long OwnRevision => FirstRevision + Commits.Count;

    /// <summary>A response header for the batch's current revision.</summary>
    public ResponseHeader Header() => new() { Revision = View.Revision };

    public bool HasLease(long id)
    {
        Leases.AddRead(id);
        return View.HasLease(id);
    }

    /// <param name="request">The put request.</param>
    /// <param name="previous">The key's current version, if any.</param>
    /// <exception cref="EtcdException">The values that the request retains are too large for one log record.</exception>
    public void Put(PutRequest request, KeyValue? previous)
    {
        _keptBytes += request.IgnoreValue ? previous!.Value.Length : 0;
        EtcdException.ThrowIf(_keptBytes > MaxKeptBytes ? EtcdError.RequestTooLarge : null);
        var revision = OwnRevision;
        var keyValue = new KeyValue
        {
            Key = request.Key,
            Value = request.IgnoreValue ? previous!.Value : request.Value,
            Lease = request.IgnoreLease ? previous!.Lease : request.Lease,
            ModRevision = revision,
            CreateRevision = previous?.CreateRevision ?? revision,
            Version = (previous?.Version ?? 0) + 1,
        };
        Leases.AddKeysWritten(keyValue.Lease);
        Leases.AddKeysWritten(previous?.Lease ?? 0);
        Change(new Effect(false, keyValue, previous?.ModRevision ?? 0, previous), keyValue);
    }

    /// <param name="keyValue">The key's current version.</param>
    public void Delete(KeyValue keyValue)
    {
        Leases.AddKeysWritten(keyValue.Lease);
        Change(new Effect(true, new KeyValue { Key = keyValue.Key, ModRevision = OwnRevision }, keyValue.ModRevision, keyValue), null);
    }

    public void Delete(BulkDeletion keys)
    {
        var revision = OwnRevision;
        _effects.Add(new Effect(true, new KeyValue { ModRevision = revision }, 0, null, keys));
        View.Delete(keys);
        View.Revision = revision;
    }

    /// <summary>Turns the current request's changes, if any, into one commit.</summary>
    /// <inheritdoc cref="QuotaLedger.Add" path="/exception"/>
    public void Keep()
    {
        if (_effects.Count > 0)
        {
            Quotas?.Add(_effects);
            foreach (var effect in _effects)
            {
                ChangeCount += effect.Count;
            }

            Commits.Add(_effects.ToArray());
            _effects.Clear();
        }

        _keptBytes = 0;
        View.Keep();
    }

    public void Undo()
    {
        _keptBytes = 0;
        _effects.Clear();
        View.Undo();
        View.Revision = OwnRevision - 1;
    }

    private void Change(Effect effect, KeyValue? keyValue)
    {
        _effects.Add(effect);
        SupersededBytes += effect.Previous?.Value.Length ?? 0;
        View.Set(effect.KeyValue.Key, keyValue);
        View.Revision = effect.KeyValue.ModRevision;
    }
}
