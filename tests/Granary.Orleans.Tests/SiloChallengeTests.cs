using System.Net;
using System.Net.Sockets;
using Granary.Orleans.Clustering;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Tests;

/// <summary>A silo is declared dead early only if its port stays closed, and it does not respond through the store.</summary>
public sealed class SiloChallengeTests : IAsyncDisposable
{
    private readonly string _cluster = $"{Guid.NewGuid():N}";
    private readonly SiloAddress _silo = SiloAddress.New(IPAddress.Loopback, LoopbackPorts.Take(), generation: 1);
    private readonly GranaryClient _client;
    private readonly SiloChallenges _challenges;
    private readonly SteppedClock _time = new();
    private readonly SiloObservation _observation;

    public SiloChallengeTests(BothServers servers)
    {
        _client = new GranaryClient(servers.Of(Product.Granary).Address);
        _challenges = new SiloChallenges(_client, Options.Create(new ClusterOptions { ClusterId = _cluster }));
        _observation = new SiloObservation(_silo, _challenges, _time);
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _client.DisposeAsync();

    [Fact]
    public async Task A_silent_silo_is_gone_when_its_port_has_been_closed_for_six_seconds()
    {
        await WriteOrigin(isCurrent: true);
        await ObserveUntilChallenged();

        Assert.Equal(SiloVerdict.Unknown, await ObserveFor(seconds: 5));
        Assert.Equal(SiloVerdict.Gone, await ObserveFor(seconds: 1));
    }

    [Fact]
    public async Task One_accepted_connection_between_two_periods_of_resets_saves_a_silo()
    {
        await WriteOrigin(isCurrent: true);
        await ObserveUntilChallenged();
        await ObserveFor(seconds: 5);

        using (var listener = new TcpListener(_silo.Endpoint))
        {
            listener.Start();
            Assert.Equal(SiloVerdict.Unknown, await ObserveFor(seconds: 1));
        }

        Assert.Equal(SiloVerdict.Unknown, await ObserveFor(seconds: 5));
    }

    [Fact]
    public async Task A_pause_of_the_observer_does_not_count()
    {
        await WriteOrigin(isCurrent: true);
        await ObserveUntilChallenged();

        _time.Advance(seconds: 60);

        Assert.Equal(SiloVerdict.Unknown, await ObserveFor(seconds: 1));
    }

    [Fact]
    public async Task A_silo_that_responds_through_the_store_survives_a_closed_port()
    {
        await WriteOrigin(isCurrent: true);
        await ObserveUntilChallenged();

        await _client.DeleteAsync(new MembershipKeys(_cluster).Challenge(_silo), cancellationToken: Cancellation);

        Assert.Equal(SiloVerdict.Unknown, await ObserveFor(seconds: 10));
    }

    [Fact]
    public async Task A_silo_that_takes_no_challenges_is_left_to_the_probes()
    {
        await WriteOrigin(isCurrent: false);

        Assert.Null(await _challenges.Start(_silo, Cancellation));
        Assert.Equal(SiloVerdict.Unknown, await ObserveFor(seconds: 20));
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

    private Task<SiloEvidence> Observe() =>
        _observation.AddTo(new SiloEvidence { ProbeTime = TimeSpan.FromHours(1), RejectedFor = TimeSpan.Zero }, Cancellation);

    private async Task ObserveUntilChallenged()
    {
        await Observe();
        await _observation.Challenged.WaitAsync(Generous, Cancellation);
    }

    // Returns the first verdict, or the lack of one.
    private async Task<SiloVerdict> ObserveFor(int seconds)
    {
        var verdict = SiloVerdict.Unknown;
        for (var second = 0; second < seconds && verdict == SiloVerdict.Unknown; second++)
        {
            _time.Advance(seconds: 1);
            verdict = SiloRetirement.Decide(await Observe());
        }

        return verdict;
    }

    private Task<PutResult> WriteOrigin(bool isCurrent)
    {
        var origin = isCurrent ? SiloOrigin.Now(store: 1).Encode() : """{"Store":"1","StartTime":"2026-01-01T00:00:00Z"}""";
        return _client.PutAsync(new MembershipKeys(_cluster).Origin(_silo), origin, cancellationToken: Cancellation);
    }

    private sealed class SteppedClock : TimeProvider
    {
        private long _seconds;

        public override long TimestampFrequency => 1;

        public override long GetTimestamp() => Interlocked.Read(ref _seconds);

        public void Advance(int seconds) => Interlocked.Add(ref _seconds, seconds);
    }
}
