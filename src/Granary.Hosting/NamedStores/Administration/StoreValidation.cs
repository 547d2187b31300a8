using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Granary.Hosting.NamedStores.Routing;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Raft.Wire;
using Granary.Security.Tls;
using Granary.Settings;
using Granary.Storage.Replicas;

namespace Granary.Hosting.NamedStores.Administration;

/// <summary>Checks a store's settings against each other, the other stores and this member, whichever command has changed them.</summary>
/// <remarks>A setting that a command leaves as it was is not checked again, so that an expired CA does not block a larger quota.</remarks>
internal sealed class StoreValidation(ServerOptions member, Replica defaultStore, NamedStoreSet stores)
{
    /// <summary>The risks of accepted settings. They also cover an undeleted store, and later changes of the default store.</summary>
    public IEnumerable<string> WarningsOf(StoreRow store, bool lacksAuth)
    {
        if (lacksAuth && IsUnprotected(store))
        {
            yield return "it is open to all clients of this cluster: pass --allow-client, or enable its authentication";
        }

        if (store.AllowedClients.Count == 0 && stores.Router.Chains.SharingWith(store.Name) is { } other)
        {
            yield return $"it shares a CA with {other}, and admits that store's clients: --allow-client selects some";
        }
    }

    /// <param name="before">Null for a new store.</param>
    /// <param name="hasAuth">Whether the store has authentication.</param>
    /// <exception cref="Mvcc.Errors.EtcdException">The settings are refused.</exception>
    public void Check(ClusterState state, StoreRow? before, StoreRow store, bool hasAuth)
    {
        state.RequireUnique(store);
        state.RequireSupported(store);
        var hasNewCas = !store.TrustedCas.Equals(before?.TrustedCas);
        if (hasNewCas && store.TrustedCas.Count > 0)
        {
            CheckCas(state, store);
        }

        if (!hasNewCas && store.AllowedClients.Equals(before?.AllowedClients))
        {
            return;
        }

        var isVerified = member.Tls.RequiresClientCertificate || store.TrustedCas.Count > 0;
        if (!isVerified && store.AllowedClients.Any(static name => name != StoreRowSettings.AnyClient))
        {
            throw CatalogErrors.Invalid(
                "no client could connect, because this member verifies no client certificates: give it or the store a --trusted-ca-file");
        }

        // That is what --use-server-ca asks for, so it gets only a warning.
        var returnsToServerCas = before is { TrustedCas.Count: > 0 } && isVerified;
        if (IsUnprotected(store) && !hasAuth && !returnsToServerCas)
        {
            var auth = before is null ? "--root-password-file" : "enable its authentication";
            throw CatalogErrors.Refused(
                "this cluster restricts its clients, but the store would be open to all of them: " +
                $"pass --trusted-ca-file or --allow-client, which may be '*', or {auth}");
        }
    }

    // One tenant may give the same CA to several stores. A deleted store counts, because it can return.
    private static string? FindOverlap(ClusterState state, StoreRow store, X509Certificate2Collection authorities)
    {
        var keys = authorities.Select(StoreAuthorities.KeyOf).ToHashSet();
        foreach (var other in state.Stores.Where(other => other.Id != store.Id && other.TrustedCas.Count > 0))
        {
            var parsed = StoreAuthorityCache.Parse(other);
            X509Certificate2Collection others = [.. parsed.Where(ca => !keys.Contains(StoreAuthorities.KeyOf(ca)))];
            if (StoreAuthorities.FindOverlap(authorities, others, $"the store {other.Name}") is { } overlap)
            {
                return overlap;
            }
        }

        return null;
    }

    private bool IsUnprotected(StoreRow store) => store is { AllowedClients.Count: 0, TrustedCas.Count: 0 }
        && (defaultStore.State.Auth.IsEnabled || member.Tls.RequiresClientCertificate);

    private void CheckCas(ClusterState state, StoreRow store)
    {
        if (!member.ListenClientUrls.Any(static url => url.IsSecure))
        {
            throw CatalogErrors.Invalid("a store's CAs need TLS: start the members with an https:// URL in --listen-client-urls");
        }

        try
        {
            var authorities = StoreAuthorityCache.Parse(store);
            StoreAuthorities.Check(authorities);
            var ofServer = member.Tls.TrustedCaFile is { } file ? CertificateFiles.ReadAll(file, "trusted-ca-file") : [];
            var overlap = StoreAuthorities.FindOverlap(authorities, ofServer, StoreAuthorities.ServerFile)
                ?? FindOverlap(state, store, authorities);

            // That client may be the operator, who could then not undo the change.
            if (authorities.FirstOrDefault(ca => stores.Router.Chains.IsInUseAtDefaultStore(StoreAuthorities.KeyOf(ca))) is { } used)
            {
                overlap ??= $"{used.Subject} is in the chain of a connected client of the default store, which would lose its access";
            }

            if (overlap is not null)
            {
                throw new FormatException($"{overlap}: give the store a root CA of its own");
            }
        }
        catch (Exception exception) when (exception is FormatException or CryptographicException or SettingsException)
        {
            var reason = exception is CryptographicException ? "one is not a certificate in DER" : exception.Message;
            throw CatalogErrors.Invalid($"the store's CAs cannot be used: {reason}");
        }
    }
}
