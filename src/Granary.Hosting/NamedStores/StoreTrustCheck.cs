using System.Security.Cryptography.X509Certificates;
using Granary.Replication.Raft.Wire;
using Granary.Security.Tls;

namespace Granary.Hosting.NamedStores;

/// <summary>Warns of each store whose CAs are related to those of this member, once for each change of either.</summary>
/// <remarks>Such CAs are refused when they are set, but the server's file can change later, and can differ between members.</remarks>
internal sealed partial class StoreTrustCheck(StoreEnvironment environment, ILogger logger)
{
    private X509Certificate2Collection? _checkedAgainst;
    private Dictionary<ulong, StoreRow> _checked = [];

    public void Run(IEnumerable<StoreRow> stores)
    {
        var withOwnCas = stores.Where(static store => store.TrustedCas.Count > 0).ToDictionary(static store => store.Id);
        if (withOwnCas.Count == 0 || environment.Services.GetService<ServerTls>()?.CurrentAuthorities() is not { } ofServer)
        {
            return;
        }

        var isReloaded = !ReferenceEquals(ofServer, _checkedAgainst);
        var due = withOwnCas.Values.Where(store => isReloaded || HasNewCas(store)).ToList();
        _checkedAgainst = ofServer;
        _checked = withOwnCas;
        foreach (var store in due)
        {
            var ofStore = StoreAuthorities.Load(store.TrustedCas.Select(static der => der.Memory));
            if (StoreAuthorities.FindOverlap(ofStore, ofServer, StoreAuthorities.ServerFile) is { } overlap)
            {
                LogOverlap(logger, store.Name, overlap);
            }
        }
    }

    private bool HasNewCas(StoreRow store) => !store.TrustedCas.Equals(_checked.GetValueOrDefault(store.Id)?.TrustedCas);

    [LoggerMessage(
        4,
        LogLevel.Warning,
        "store {Store}: its CA {Overlap}. Remove that CA from this member's file, "
        + "or give the store a root CA of its own with `granary store set --trusted-ca-file`.")]
    private static partial void LogOverlap(ILogger logger, string store, string overlap);
}
