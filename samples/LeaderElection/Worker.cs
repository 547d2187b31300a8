using Granary.Client;

namespace Granary.Samples.LeaderElection;

/// <summary>Works while this process is the leader. At most one process holds the leadership at a time.</summary>
internal sealed partial class Worker(IGranaryClient client, ILogger<Worker> logger) : BackgroundService
{
    private static readonly string Name = $"{Environment.MachineName}/{Environment.ProcessId}";

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (!stoppingToken.IsCancellationRequested)
        {
            try
            {
                // Waits until this process is elected. If the leader is killed, another process takes over after the TTL of 15 seconds; if
                // it shuts down cleanly, immediately.
                LogWaiting(logger, Name);
                await using var leadership = await client.CampaignAsync("samples/leader", Name, cancellationToken: stoppingToken);
                using var leading = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken, leadership.Lost);
                await Lead(leadership.Revision, leading.Token);
            }
            catch (Exception exception) when (!stoppingToken.IsCancellationRequested)
            {
                // The leadership was lost, or no server responded.
                LogNotLeading(logger, exception.Message);
                await Task.Delay(TimeSpan.FromSeconds(1), stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    // Pass the revision as a fencing token: a later leader has a higher one, so a protected resource can reject a deposed leader.
    private async Task Lead(long revision, CancellationToken cancellationToken)
    {
        while (true)
        {
            LogLeading(logger, Name, revision);
            await Task.Delay(TimeSpan.FromSeconds(1), cancellationToken);
        }
    }

    [LoggerMessage(1, LogLevel.Information, "{Name} is waiting to be elected")]
    private static partial void LogWaiting(ILogger logger, string name);

    [LoggerMessage(2, LogLevel.Information, "{Name} is the leader, with fencing revision {Revision}")]
    private static partial void LogLeading(ILogger logger, string name, long revision);

    [LoggerMessage(3, LogLevel.Warning, "Not the leader: {Reason}")]
    private static partial void LogNotLeading(ILogger logger, string reason);
}
