using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Clustering;

/// <summary>Declares a silo dead without Orleans' probes, and without the message to it that Orleans would send.</summary>
internal static class SiloRetirement
{
    /// <summary>Marks a silo's row as dead, unless it has none.</summary>
    public static async Task Retire(this IMembershipTable table, SiloAddress silo, SiloAddress by, CancellationToken cancellationToken)
    {
        while (await table.ReadRowAsync(silo, cancellationToken) is { Members: [({ Status: not SiloStatus.Dead }, _)] } read)
        {
            var (row, etag) = read.Members[0];
            row.Status = SiloStatus.Dead;
            row.AddSuspector(by, DateTime.UtcNow);
            await table.UpdateRowAsync(row, etag, read.Version.Next(), cancellationToken);
        }
    }
}
