using Granary.Client;
using Granary.Orleans.Storage;
using Orleans.Runtime;

namespace Granary.Orleans.Moving.Listing;

/// <summary>The states that Granary's provider has stored in another Granary or etcd.</summary>
internal sealed class OldStoreStates(ListedStorage storage, IGranaryClient client, GranaryGrainStorage provider) : OldStates(storage)
{
    public override object Database => provider;

    public override string RowOf(string stateName, GrainId grain) => $"{Uri.EscapeDataString(stateName)}/{grain}";

    public override IAsyncEnumerable<OldRow> List(bool withPayloads, CancellationToken cancellationToken) => StoredState
        .List(client, provider, withPayloads, cancellationToken)
        .Select(async (state, token) =>
        {
            var etag = ETags.Of(state.Stored.ModRevision);
            var stored = withPayloads && state.Stored.Value.IsEmpty ? await provider.Read(state.Stored.Key, token) : state.Stored;
            return new OldRow(RowOf(state.Name, state.Grain), state.Name, state.Grain, etag)
            {
                Payload = stored?.Value ?? default,
                Version = etag,
            };
        });

    public override IAsyncEnumerable<string> Services(CancellationToken cancellationToken)
    {
        return StoredServices.Ids(FirstKeyIn)
            .Where(async (service, _) => await FirstKeyIn(KeyRange.Prefix(OrleansKeys.Storage(service))) is not null);

        async Task<string?> FirstKeyIn(KeyRange keys)
        {
            var read = await client.RangeAsync(keys, RangeOptions.FirstKey, cancellationToken);
            return read.KeyValues is [var first] ? first.Key.ToString() : null;
        }
    }

    public override Attribution Attribute(OldRow row) =>
        new([Storage.OwnersOf(row.StateName, row.Grain).FirstOrDefault() ?? new RowOwner(Storage.Name, row.StateName, row.Grain, null)]);
}
