using Google.Protobuf;
using Granary.Client;
using Granary.Protos.Admin;
using Granary.Streams.Delivery;
using Granary.Streams.Reading;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Runtime;

namespace Granary.Streams.Remote;

/// <summary>Stores a silo's failing and lagging subscriptions for <c>granary streams</c>, and applies that command's skips.</summary>
/// <remarks>A healthy silo writes nothing. The keys have a lease, so those of a killed silo expire.</remarks>
internal sealed partial class ReportWriter(
    IGranaryClient client, ReservedKeys keys, DeliveryAgent agent, ILocalSiloDetails silo, IOptions<DurableSubscriptionOptions> options,
    ILogger<ReportWriter> logger)
{
    private const int MaxListed = 100;

    private static readonly TimeSpan ReportedLag = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan TimeToLive = TimeSpan.FromSeconds(30);

    private readonly string _name = $"{Guid.NewGuid():N}";

    public async Task Run(CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(Math.Clamp(options.Value.CheckpointInterval.TotalSeconds, 0.2, 5)));
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            try
            {
                await ReportWhileUnhealthy(timer, cancellationToken);
            }
            catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
            {
                // The deliveries already warn of a store that is unavailable or full.
                LogNotReported(logger, exception.Message);
            }
        }
    }

    [LoggerMessage(1, LogLevel.Debug, "Cannot store the report of the failing subscriptions: {Reason}")]
    private static partial void LogNotReported(ILogger logger, string reason);

    private SubscriptionListResponse List() => agent.Report().OnlyUnhealthy(ReportedLag).List(new() { Limit = MaxListed }, silo.Name);

    private async Task ReportWhileUnhealthy(PeriodicTimer timer, CancellationToken cancellationToken)
    {
        if (List().Subscriptions.Count == 0)
        {
            return;
        }

        await using var lease = await client.GrantLeaseAsync(TimeToLive, cancellationToken);
        var skips = KeyRange.Prefix($"{keys.Skips}{_name}/");
        while (List() is { Subscriptions.Count: > 0 } report)
        {
            var put = Op.Put(keys.Reports + _name, report.ToByteArray(), new PutOptions { LeaseId = lease.Id });
            var written = await client.Txn().Then(Op.Range(skips), put).CommitAsync(cancellationToken);
            foreach (var skip in written.Results[0].Range!.KeyValues)
            {
                agent.Skip(SubscriptionSkipRequest.Parser.ParseFrom(skip.Value.Span));
                await client.DeleteAsync(skip.Key, cancellationToken: cancellationToken);
            }

            await timer.WaitForNextTickAsync(cancellationToken);
        }
    }
}
