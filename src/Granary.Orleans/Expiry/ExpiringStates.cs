using Granary.Client;
using Granary.Orleans.Due;

namespace Granary.Orleans.Expiry;

/// <summary>The entries of an expiry's index, as keys that fall due.</summary>
internal sealed class ExpiringStates(StateExpiry expiry, ExpiredStates expired) : IDueKeys
{
    public string Description => $"expiring states of {expiry.Index.StateType.Name}";

    public Bytes Prefix => expiry.Index.Folder.AllEntries;

    public Bytes GroupOf(Bytes key) => key;

    public Task Take(IReadOnlyList<KeyValue> keys, CancellationToken cancellationToken) =>
        DueWork.ForEach(keys, entry => expired.ClearOf(expiry.Index, entry.Key, cancellationToken));
}
