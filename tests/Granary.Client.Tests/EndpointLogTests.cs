using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;

namespace Granary.Client.Tests;

/// <summary>The log names the causes of an endpoint's failure.</summary>
public sealed class EndpointLogTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_cause_that_follows_a_slow_probe_is_logged_once()
    {
        var port = LoopbackPorts.Take();
        using var silent = new TcpListener(IPAddress.Loopback, port);
        silent.Start();
        var log = new RecordedLog();
        using var loggers = new LoggerFactory([log]);
        await using var client = new GranaryClient(new GranaryClientOptions
        {
            Endpoints = { $"http://127.0.0.1:{port}" },
            LoggerFactory = loggers,
            CallTimeout = TimeSpan.FromSeconds(2),
        });
        await Eventually.Holds("the endpoint is avoided", () => FailAndFind("Avoiding"), Generous, Cancellation);

        silent.Stop();

        await Eventually.Holds("the refusal is logged", () => FailAndFind("refused"), Generous, Cancellation);
        await FailAndFind("refused");
        Assert.Equal(log.Messages.Distinct(), log.Messages);

        async Task<bool> FailAndFind(string text)
        {
            await Assert.ThrowsAsync<GranaryException>(() => client.GetAsync("a", Cancellation));
            return log.CountOf(text) > 0;
        }
    }
}
