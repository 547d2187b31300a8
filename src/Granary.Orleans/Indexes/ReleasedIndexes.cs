using System.Text.Json;
using Granary.Client;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>Takes over the indexes that 9241692d has stored, and keeps them usable for its silos during a deployment.</summary>
/// <remarks>
/// Their entries have today's format, but may be outdated or missing, so a pass checks all of them. That release's own record stays, and
/// remains true for a rollback.
/// </remarks>
internal sealed class ReleasedIndexes(IGranaryClient client, IndexKeys keys, ILocalSiloDetails silo, IOptions<ClusterOptions> cluster)
{
    // Its silos read a declaration once.
    private static readonly TimeSpan DeclarationTime = TimeSpan.FromHours(1);

    /// <summary>Returns the record in the folder of the index's current ID, or null.</summary>
    public async Task<IndexRecord?> ReadRecord(StateIndex index, CancellationToken cancellationToken)
    {
        if (index.IgnoresCase || await client.GetAsync($"{keys.Folder(index)}record", cancellationToken) is not { } stored)
        {
            return null;
        }

        var record = JsonSerializer.Deserialize<Record>(stored.Value.Span)!;
        return new IndexRecord { Revision = record.Revision, IsBuilt = record.Revision > 0, Kinds = $"{record.Kind}" };
    }

    /// <summary>Tells its silos that this one maintains their indexes. They refuse queries beside a silo that has not said so.</summary>
    public async Task Declare(IEnumerable<StateIndex> indexes, CancellationToken cancellationToken)
    {
        var prefix = $"{keys.Prefix}!silos/{Uri.EscapeDataString(cluster.Value.ClusterId)}/";
        var declared = await client.RangeAsync(KeyRange.Prefix(prefix), new RangeOptions { KeysOnly = true }, cancellationToken);
        if (declared.KeyValues.All(static declaration => declaration.LeaseId != 0))
        {
            return;
        }

        try
        {
            var ids = string.Join('\n', indexes.Select(index => keys.Folder(index)[keys.Prefix.Length..]));
            var leased = new PutOptions { LeaseId = await client.GrantExpiringLeaseAsync(DeclarationTime, cancellationToken) };
            await client.PutAsync(prefix + silo.SiloAddress.ToParsableString(), ids, leased, cancellationToken);
        }
        catch (GranaryException exception) when (exception.Reason == FailureReason.StoreFull)
        {
            // A full store grants no lease, and must not keep this silo from starting.
        }
    }

    private sealed record Record(long Revision, char? Kind);
}
