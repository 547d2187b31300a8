using System.Collections.Concurrent;
using System.Security.Cryptography.X509Certificates;
using Granary.Replication.Raft.Wire;
using Granary.Security.Tls;

namespace Granary.Hosting.NamedStores.Routing;

/// <summary>The parsed CAs of the stores that have their own, so that a handshake parses none.</summary>
internal sealed class StoreAuthorityCache
{
    private readonly ConcurrentDictionary<ulong, Entry> _byStore = new();

    public static X509Certificate2Collection Parse(StoreRow store) =>
        StoreAuthorities.Load(store.TrustedCas.Select(static der => der.Memory));

    /// <summary>Returns null if the store has none.</summary>
    public X509Certificate2Collection? Of(StoreRow store) => EntryOf(store)?.Parsed;

    public string[] KeysOf(StoreRow store) => EntryOf(store)?.Keys ?? [];

    public void KeepOnly(ICollection<ulong> stores)
    {
        foreach (var gone in _byStore.Keys.Where(store => !stores.Contains(store)))
        {
            _byStore.TryRemove(gone, out _);
        }
    }

    private Entry? EntryOf(StoreRow store)
    {
        if (store.TrustedCas.Count == 0)
        {
            return null;
        }

        if (!_byStore.TryGetValue(store.Id, out var cached) || !cached.Row.TrustedCas.Equals(store.TrustedCas))
        {
            var parsed = Parse(store);
            cached = new Entry(store, parsed, [.. parsed.Select(StoreAuthorities.KeyOf)]);
            _byStore[store.Id] = cached;
        }

        return cached;
    }

    private sealed record Entry(StoreRow Row, X509Certificate2Collection Parsed, string[] Keys);
}
