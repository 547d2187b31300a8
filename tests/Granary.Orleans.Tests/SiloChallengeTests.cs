using System.Net;
using System.Net.Sockets;
using Granary.Orleans.Clustering;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Tests;

/// <summary>A silo is declared dead early only if its port is closed, and it does not respond through the store.</summary>
public sealed class SiloChallengeTests : IAsyncDisposable
{
    private readonly string _cluster = $"{Guid.NewGuid():N}";
    private readonly SiloAddress _silo = SiloAddress.New(IPAddress.Loopback, LoopbackPorts.Take(), generation: 1);
    private readonly GranaryClient _client;
    private readonly SiloChallenges _challenges;

    public SiloChallengeTests(BothServers servers)
    {
        _client = new GranaryClient(servers.Of(Product.Granary).Address);
        _challenges = new SiloChallenges(_client, Options.Create(new ClusterOptions { ClusterId = _cluster }));
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _client.DisposeAsync();

    [Theory]
    [InlineData(true, false, true)]
    [InlineData(true, true, false)]
    [InlineData(false, false, false)]
    public async Task A_silent_silo_has_exited_if_it_could_respond_and_its_port_is_closed(bool isCurrent, bool isListening, bool expected)
    {
        await WriteOrigin(isCurrent);
        using var listener = new TcpListener(_silo.Endpoint);
        if (isListening)
        {
            listener.Start();
        }

        Assert.Equal(expected, await _challenges.HasExited(_silo, Cancellation));
    }

    [Fact]
    public async Task A_response_counts_even_if_another_challenge_follows()
    {
        await WriteOrigin(isCurrent: true);
        var first = (await _challenges.Start(_silo, Cancellation))!.Value;
        Assert.True(await _challenges.IsIgnored(_silo, first, Cancellation));

        using var running = new CancellationTokenSource();
        var responding = _challenges.Respond(_silo, running.Token);
        await Eventually.Holds("it responds", async () => !await _challenges.IsIgnored(_silo, first, Cancellation), Generous, Cancellation);
        await running.CancelAsync();
        await responding.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        var second = (await _challenges.Start(_silo, Cancellation))!.Value;

        Assert.False(await _challenges.IsIgnored(_silo, first, Cancellation));
        Assert.True(await _challenges.IsIgnored(_silo, second, Cancellation));
    }

    private Task<PutResult> WriteOrigin(bool isCurrent)
    {
        var origin = isCurrent ? SiloOrigin.Now(store: 1).Encode() : """{"Store":"1","StartTime":"2026-01-01T00:00:00Z"}""";
        return _client.PutAsync(new MembershipKeys(_cluster).Origin(_silo), origin, cancellationToken: Cancellation);
    }
}
