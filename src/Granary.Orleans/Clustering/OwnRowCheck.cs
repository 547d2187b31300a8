using Granary.Client;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Clustering;

/// <summary>Stops the application if its silo's row has left the membership table.</summary>
/// <remarks>
/// Orleans ignores a table whose version has fallen, so the silo would keep its grains, while a new silo formed a second cluster and
/// activated them again. The row is not written back, because whatever has removed it may also have removed or replaced grain state.
/// </remarks>
internal sealed partial class OwnRowCheck(
    IGranaryClient client,
    IOptions<ClusterOptions> cluster,
    ILocalSiloDetails local,
    IClusterMembershipService membership,
    IHostApplicationLifetime lifetime,
    ILogger<OwnRowCheck> logger)
{
    // The server's code for a failure, so that a supervisor starts the application again.
    private const int FailureExitCode = 74;

    public async Task Run(CancellationToken cancellationToken)
    {
        // The view lists the silo only after its row has been written, so it must be read before the row.
        var hasHadRow = membership.CurrentSnapshot.GetSiloStatus(local.SiloAddress) is SiloStatus.Joining or SiloStatus.Active;
        var row = new MembershipKeys(cluster.Value.ClusterId).Row(local.SiloAddress);
        if (hasHadRow && await client.GetAsync(row, cancellationToken) is null && !lifetime.ApplicationStopping.IsCancellationRequested)
        {
            LogMissingRow(logger, row);
            Environment.ExitCode = FailureExitCode;
            lifetime.StopApplication();
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Critical,
        "This silo's membership row {Key} is missing: it was deleted, or the store was restored or has lost its data. The application " +
        "stops, because a silo that starts now would activate its grains a second time. Check the store, and start it again.")]
    private static partial void LogMissingRow(ILogger logger, string key);
}
