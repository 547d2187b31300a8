using Granary.Client;
using Granary.Orleans.Due;

namespace Granary.Orleans.Expiry;

/// <summary>The entries of an expiry's index, as keys that fall due.</summary>
internal sealed class ExpiringStates(StateExpiry expiry, ExpiredStates expired) : IDueKeys
{
    public string Description => $"expiring states of {expiry.Index.StateType.Name}";

    public Bytes Prefix => expiry.Index.Folder.AllEntries;

    public Bytes GroupOf(Bytes key) => key;

    // They have no order, but the burst already takes all the CPU that expiries should have.
    public Task TakeAhead(IReadOnlyList<KeyValue> keys, CancellationToken cancellationToken) => Task.CompletedTask;

    public Task Take(IReadOnlyList<KeyValue> keys, CancellationToken cancellationToken) =>
        DueWork.ForEach(keys, entry => expired.ClearOf(expiry.Index, entry.Key, cancellationToken));
}
