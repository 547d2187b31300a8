using System.Diagnostics;
using Granary.Client.Connections;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Granary.Client;

/// <summary>A hosted service that works only while its process is the leader of an election, and campaigns again after a loss.</summary>
/// <param name="client">The client.</param>
/// <param name="election">The name of the election, which all instances of the service share.</param>
/// <param name="logger">Receives the changes of leadership, and the failures of the work.</param>
public abstract class LeaderService(IGranaryClient client, Bytes election, ILogger logger) : BackgroundService
{
    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(500), TimeSpan.FromSeconds(15));

    private readonly IGranaryClient _client = client ?? throw new ArgumentNullException(nameof(client));
    private readonly ILogger _logger = logger ?? throw new ArgumentNullException(nameof(logger));

    /// <summary>The client that was passed to the constructor.</summary>
    protected IGranaryClient Client => _client;

    /// <summary>The value that the leader publishes. The default is the machine's name.</summary>
    protected virtual Bytes Value => Environment.MachineName;

    /// <summary>How long the leadership lasts after the leader crashes or disconnects.</summary>
    protected virtual TimeSpan TimeToLive => GranaryCoordination.DefaultTimeToLive;

    /// <summary>
    /// Does the leader's work, once for each term. If it returns, this process stays the leader. If it throws, the service logs the error,
    /// resigns, and campaigns again after a delay.
    /// </summary>
    /// <param name="leadership">The term, with its fencing token. The service disposes of it after this method has ended.</param>
    /// <param name="cancellationToken">Canceled when the leadership is lost or the host stops.</param>
    protected abstract Task LeadAsync(Leadership leadership, CancellationToken cancellationToken);

    /// <inheritdoc/>
    protected sealed override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var delay = TimeSpan.Zero;
        while (!stoppingToken.IsCancellationRequested)
        {
            var start = Stopwatch.GetTimestamp();
            try
            {
                await RunTerm(stoppingToken).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
            {
                return;
            }
            catch (Exception exception)
            {
                // Only failures in quick succession lengthen the delay. An outage makes each campaign slow enough already.
                delay = Stopwatch.GetElapsedTime(start) > delay ? Delays.First : Delays.Next(delay);
                _logger.LeaderFailed(election, delay, exception);
                await Task.Delay(delay, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task RunTerm(CancellationToken stoppingToken)
    {
        var leadership = await _client.CampaignAsync(election, Value, TimeToLive, stoppingToken).ConfigureAwait(false);
        await using var resignation = leadership.ConfigureAwait(false);
        using var term = CancellationTokenSource.CreateLinkedTokenSource(leadership.Lost, stoppingToken);
        _logger.Elected(election, leadership.Revision);
        try
        {
            await LeadAsync(leadership, term.Token).ConfigureAwait(false);
            await Task.Delay(Timeout.InfiniteTimeSpan, term.Token).ConfigureAwait(false);
        }
        catch (Exception exception) when (exception is OperationCanceledException or LeaseLostException && term.IsCancellationRequested)
        {
            // The term is over. The lease has logged a loss.
        }
    }
}
