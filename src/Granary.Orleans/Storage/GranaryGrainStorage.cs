using System.Globalization;
using Granary.Client;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace Granary.Orleans.Storage;

/// <summary>
/// Stores each grain state as the value of a key, with the mod revision as its ETag. A state that is too large for one request is first
/// written in chunks, which one transaction then makes current. Until then the chunks are attached to a lease, so an unfinished write
/// leaves nothing behind.
/// </summary>
internal sealed class GranaryGrainStorage(
    string name, GranaryGrainStorageOptions options, IGranaryClient client, IOptions<ClusterOptions> cluster, IActivatorProvider activators,
    StoreFaultLog faults) : IGrainStorage
{
    // One transaction rewrites all chunks, and must fit into one log record. Granary's limit for that is 48 MiB.
    private const int MaxPieces = 32;

    private static readonly TimeSpan PiecesLive = TimeSpan.FromMinutes(1);

    private readonly string _prefix = $"{PrefixOf(cluster.Value.ServiceId)}{Uri.EscapeDataString(name)}/";

    /// <summary>Returns the prefix of all grain state of a service.</summary>
    public static string PrefixOf(string serviceId) => $"orleans/{Uri.EscapeDataString(serviceId)}/storage/";

    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) => ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        var keys = Keys(stateName, grainId);
        while (true)
        {
            var read = await client.Txn().Then(Op.Range(keys.State), Op.Range(keys.Pieces)).CommitAsync(cancellationToken);
            if (read.Results[0].Range!.KeyValues is not [var state])
            {
                (grainState.State, grainState.ETag, grainState.RecordExists) = (activators.GetActivator<T>().Create(), null, false);
                return;
            }

            try
            {
                var value = state.Value.Memory;
                if (read.Results[1].Range!.KeyValues is [var pieces])
                {
                    value = await Join(Pieces.Parse(pieces.Value), read.Revision, cancellationToken);
                }

                grainState.State = StateDeserialization.Read<T>(options, new BinaryData(value));
                grainState.ETag = ETags.Of(state.ModRevision);
                grainState.RecordExists = true;
                return;
            }
            catch (CompactedException)
            {
                // The state was overwritten and its old version compacted during the read; retry.
            }
        }
    }

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) => WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public async Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        var keys = Keys(stateName, grainId);
        var value = options.GrainStorageSerializer.Serialize(grainState.State).ToMemory();
        var writing = value.Length <= options.PieceBytes
            ? Replace(keys, grainState.ETag, [Op.Put(keys.State, value)], isInPieces: false, cancellationToken)
            : WriteChunked(keys, grainState.ETag, value, cancellationToken);
        var written = await faults.Observe(writing);
        (grainState.ETag, grainState.RecordExists) = (ETags.Of(written), true);
    }

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) => ClearStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public async Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        var keys = Keys(stateName, grainId);
        await Replace(keys, grainState.ETag, [Op.Delete(keys.State)], isInPieces: false, cancellationToken);
        (grainState.State, grainState.ETag, grainState.RecordExists) = (activators.GetActivator<T>().Create(), null, false);
    }

    private async Task<long> WriteChunked(
        (string State, string Pieces) keys, string? etag, ReadOnlyMemory<byte> value, CancellationToken cancellationToken)
    {
        var count = (value.Length + options.PieceBytes - 1) / options.PieceBytes;
        if (count > MaxPieces)
        {
            throw new ArgumentException(
                $"The state of {keys.State} has {value.Length} bytes, which exceeds the limit of {MaxPieces} chunks of {nameof(GranaryGrainStorageOptions.PieceBytes)} ({options.PieceBytes}) bytes each.");
        }

        var pieces = new Pieces(Guid.NewGuid(), value.Length);
        await using var lease = await client.GrantLeaseAsync(PiecesLive, cancellationToken);
        List<Operation> operations = [Op.Put(keys.State, default), Op.Put(keys.Pieces, pieces.ToString())];
        for (var i = 0; i < count; i++)
        {
            var key = string.Create(CultureInfo.InvariantCulture, $"{Prefix(pieces)}{i:000}");
            var piece = value.Slice(i * options.PieceBytes, Math.Min(options.PieceBytes, value.Length - (i * options.PieceBytes)));
            await client.PutAsync(key, piece, new PutOptions { LeaseId = lease.Id }, cancellationToken);

            // Keeps the chunk's value and detaches it from the lease.
            operations.Add(Op.Put(key, default, new PutOptions { KeepValue = true }));
        }

        return await Replace(keys, etag, operations, isInPieces: true, cancellationToken);
    }

    // Atomically checks the ETag, writes the new state and deletes the chunks of the old one.
    private async Task<long> Replace((string State, string Pieces) keys, string? etag, List<Operation> operations, bool isInPieces, CancellationToken cancellationToken)
    {
        var before = await client.GetAsync(keys.Pieces, cancellationToken);
        if (before is not null)
        {
            operations.Add(Op.Delete(KeyRange.Prefix(Prefix(Pieces.Parse(before.Value)))));
            if (!isInPieces)
            {
                operations.Add(Op.Delete(keys.Pieces));
            }
        }

        var replaced = await client.Txn()
            .If(
                etag is null ? When.IsMissing(keys.State) : When.ModRevision(keys.State) == ETags.Revision(etag),
                When.ModRevision(keys.Pieces) == (before?.ModRevision ?? 0))
            .Then([.. operations])
            .Else(Op.Range(keys.State))
            .CommitAsync(cancellationToken);
        if (!replaced.HasSucceeded)
        {
            var stored = replaced.Results[0].Range!.KeyValues is [var state] ? ETags.Of(state.ModRevision) : null;
            throw new InconsistentStateException($"The state of {keys.State} was changed by another writer.", stored, etag);
        }

        return replaced.Revision;
    }

    private async Task<ReadOnlyMemory<byte>> Join(Pieces pieces, long revision, CancellationToken cancellationToken)
    {
        using var joined = new MemoryStream(pieces.Bytes);
        await foreach (var piece in client.EnumerateAsync(KeyRange.Prefix(Prefix(pieces)), revision, pageSize: 1, cancellationToken))
        {
            joined.Write(piece.Value.Span);
        }

        return joined.Length == pieces.Bytes
            ? joined.GetBuffer().AsMemory(0, pieces.Bytes)
            : throw new InvalidOperationException($"The chunks under {Prefix(pieces)} contain {joined.Length} bytes instead of {pieces.Bytes}: they were modified outside this provider.");
    }

    private (string State, string Pieces) Keys(string stateName, GrainId grainId)
    {
        var key = $"{_prefix}{Uri.EscapeDataString(stateName)}/{grainId}";
        return ($"{key}/state", $"{key}/pieces");
    }

    private string Prefix(Pieces pieces) => $"{_prefix}pieces/{pieces.Id:N}/";

    /// <summary>A reference to the chunks of one state: their ID and total size.</summary>
    private sealed record Pieces(Guid Id, int Bytes)
    {
        /// <exception cref="FormatException">The value is not a chunk reference.</exception>
        public static Pieces Parse(Bytes value) => value.ToString().Split(' ') is [var id, var bytes]
            ? new Pieces(Guid.Parse(id), int.Parse(bytes, CultureInfo.InvariantCulture))
            : throw new FormatException($"'{value}' is not a valid reference to the chunks of a grain state.");

        public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Id:N} {Bytes}");
    }
}
