using Granary.Client.Connections;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Server.Backups;
using Granary.Server.Commands;
using Granary.Server.Import;
using Granary.Storage.Replicas.Views;

namespace Granary.Server.Export;

/// <summary>The keys of a store at one revision.</summary>
internal interface IKeySource
{
    long Revision { get; }

    IAsyncEnumerable<KeyValue> Read(KeyRange keys, CancellationToken cancellationToken);

    /// <summary>Reads a range without its values: its first key, or only its number of keys.</summary>
    Task<RangeResponse> Probe(KeyRange keys, bool countsOnly, CancellationToken cancellationToken);

    static RangeRequest ProbeOf(KeyRange keys, bool countsOnly, long revision) => new()
    {
        Key = keys.Start,
        RangeEnd = keys.End,
        Revision = revision,
        KeysOnly = true,
        CountOnly = countsOnly,
        Limit = 1,
        OmitCount = !countsOnly,
    };
}

/// <summary>A running store, which checks the user's permissions.</summary>
internal sealed class ServerKeys(RemoteServer server, long revision) : IKeySource
{
    public long Revision => revision;

    public IAsyncEnumerable<KeyValue> Read(KeyRange keys, CancellationToken cancellationToken) =>
        new KeyPages(server, keys).Read(revision, cancellationToken);

    public Task<RangeResponse> Probe(KeyRange keys, bool countsOnly, CancellationToken cancellationToken) =>
        server.Calls.Invoke(UnaryMethods.Range, IKeySource.ProbeOf(keys, countsOnly, revision), cancellationToken);
}

/// <summary>A restored point of a backup.</summary>
internal sealed class RestoredKeys(ReplicaView view) : IKeySource
{
    public long Revision => view.Revision;

    public IAsyncEnumerable<KeyValue> Read(KeyRange keys, CancellationToken cancellationToken) =>
        Scan(keys, cancellationToken).ToAsyncEnumerable();

    public Task<RangeResponse> Probe(KeyRange keys, bool countsOnly, CancellationToken cancellationToken) =>
        Task.FromResult(RangeEvaluation.Run(IKeySource.ProbeOf(keys, countsOnly, revision: 0), view, cancellationToken));

    private IEnumerable<KeyValue> Scan(KeyRange keys, CancellationToken cancellationToken)
    {
        using var cursor = view.Scan(keys, view.Revision);
        while (PrefixRecovery.Next(cursor) is { } next)
        {
            cancellationToken.ThrowIfCancellationRequested();
            yield return next;
        }
    }
}
