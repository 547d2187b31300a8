namespace Granary.Client;

/// <summary>The leadership of an election. It is held until it is disposed of, which resigns, or until it is lost.</summary>
public sealed class Leadership : IAsyncDisposable
{
    private readonly IGranaryClient _client;
    private readonly GranaryLease _lease;

    internal Leadership(IGranaryClient client, GranaryLease lease, Bytes key, long revision) =>
        (_client, _lease, Key, Revision) = (client, lease, key, revision);

    /// <summary>
    /// The key that represents the leadership. Guard a transaction with <c>When.CreateRevision(leadership.Key) == leadership.Revision</c>
    /// so that it has no effect once the leadership is lost.
    /// </summary>
    public Bytes Key { get; }

    /// <summary>The fencing token: a revision that is higher than that of every earlier leader.</summary>
    public long Revision { get; }

    /// <summary>Canceled when the leadership is lost or the leader resigns.</summary>
    public CancellationToken Lost => _lease.Lost;

    /// <summary>Throws if the leadership is lost or released. It also checks the clock, so it detects a pause of this process.</summary>
    /// <exception cref="LeaseLostException">Another client may have the leadership.</exception>
    public void ThrowIfLost() => _lease.ThrowIfLost();

    /// <summary>Changes the value that the leader publishes.</summary>
    /// <exception cref="LeaseLostException">This client is no longer the leader. The value is unchanged.</exception>
    public async Task ProclaimAsync(Bytes value, CancellationToken cancellationToken = default)
    {
        var proclaimed = await _client.Txn()
            .If(When.CreateRevision(Key) == Revision)
            .Then(Op.Put(Key, value, new PutOptions { LeaseId = _lease.Id }))
            .CommitAsync(cancellationToken).ConfigureAwait(false);
        if (!proclaimed.HasSucceeded)
        {
            throw new LeaseLostException(_lease.Id);
        }
    }

    /// <summary>Resigns the leadership.</summary>
    public ValueTask DisposeAsync() => _lease.DisposeAsync();
}
