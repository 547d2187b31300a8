using System.Globalization;
using Granary.Client;

namespace Granary.Orleans.Storage;

/// <summary>Stores the states that are too large for one request. A reference has the ID of a state's chunks, and its size.</summary>
/// <remarks>
/// The chunks are written first, and one txn then makes them current. Until then, a marker names them and their writer's lease. Every later
/// write of chunks removes those whose lease has expired. Attaching the chunks themselves to the lease would write each twice, because only
/// a put can detach a key.
/// </remarks>
internal sealed class StateChunks(IGranaryClient client, string prefix, int chunkBytes)
{
    private const string Folder = "pieces/";

    private static readonly TimeSpan WriterTimeToLive = TimeSpan.FromMinutes(1);

    // A state's name is escaped, so none has this character.
    private readonly string _markers = $"{prefix}!unfinished/";

    /// <summary>Returns the chunks of all states of the provider that has a prefix.</summary>
    public static KeyRange AllKeys(string prefix) => KeyRange.Prefix(prefix + Folder);

    public KeyRange KeysOf(Bytes reference) => KeyRange.Prefix(PrefixOf(Parse(reference).Id));

    /// <summary>Returns null if chunks are missing. They never change, so the reads need no revision that a compaction removes.</summary>
    public async Task<byte[]?> Read(Bytes reference, RangeOptions at, CancellationToken cancellationToken)
    {
        var (id, bytes) = Parse(reference);
        using var joined = new MemoryStream(bytes);
        for (var i = 0; joined.Length < bytes; i++)
        {
            if ((await client.RangeAsync(KeyOf(id, i), at, cancellationToken)).KeyValues is not [var chunk])
            {
                return null;
            }

            joined.Write(chunk.Value.Span);
        }

        return joined.Length == bytes ? joined.GetBuffer() : null;
    }

    /// <summary>Writes the chunks. <paramref name="commit"/> gets the last txn and their reference, and returns the revision.</summary>
    public async Task<long> Write(
        Bytes state, ReadOnlyMemory<byte> value, Func<Txn, string, Task<long>> commit, CancellationToken cancellationToken)
    {
        await RemoveAbandoned(cancellationToken);
        var id = $"{Guid.NewGuid():N}";
        await using var lease = await client.GrantLeaseAsync(WriterTimeToLive, cancellationToken);
        try
        {
            await client.PutAsync(_markers + id, $"{lease.Id}", cancellationToken: cancellationToken);
            for (var at = 0; at < value.Length; at += chunkBytes)
            {
                var chunk = Op.Put(KeyOf(id, at / chunkBytes), value.Slice(at, Math.Min(chunkBytes, value.Length - at)));
                if (!(await WhileUnfinished(id).Then(chunk).CommitAsync(cancellationToken)).HasSucceeded)
                {
                    throw new LeaseLostException(lease.Id);
                }
            }

            return await commit(WhileUnfinished(id).Then(Op.Delete(_markers + id)), $"{id} {value.Length}");
        }
        catch
        {
            await Remove(id, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    private static (string Id, int Bytes) Parse(Bytes reference) => reference.ToString().Split(' ') is [var id, var bytes]
        ? ($"{Guid.Parse(id):N}", int.Parse(bytes, CultureInfo.InvariantCulture))
        : throw new FormatException($"'{reference}' is not a valid reference to the chunks of a grain state.");

    private async Task RemoveAbandoned(CancellationToken cancellationToken)
    {
        var markers = await client.RangeAsync(KeyRange.Prefix(_markers), cancellationToken: cancellationToken);
        foreach (var marker in markers.KeyValues)
        {
            if (long.TryParse(marker.Value.Span, out var lease) && await client.GetLeaseAsync(lease, false, cancellationToken) is null)
            {
                await Remove(marker.Key.ToString()[_markers.Length..], cancellationToken);
            }
        }
    }

    // The commit deletes the marker too, so exactly one of the two takes effect.
    private async Task Remove(string id, CancellationToken cancellationToken) =>
        await WhileUnfinished(id).Then(Op.Delete(_markers + id), Op.Delete(KeyRange.Prefix(PrefixOf(id)))).CommitAsync(cancellationToken);

    private Txn WhileUnfinished(string id) => client.Txn().If(When.Exists(_markers + id));

    private string KeyOf(string id, int chunk) => $"{PrefixOf(id)}{chunk:000}";

    private string PrefixOf(string id) => $"{prefix}{Folder}{id}/";
}
