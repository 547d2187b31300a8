using System.Collections.Concurrent;
using System.Text;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos.Admin;
using Granary.TestSupport;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Server.Tests.IdentityProviders;

/// <summary>Granary.Client and the commands with a token callback or a token file.</summary>
[Collection(nameof(IssuerServer))]
[Trait(Tier.Name, Tier.Native)]
public sealed class TokenClientTests(IssuerServer fixture)
{
    private readonly string _file = Path.Combine(fixture.Server.Home, Path.GetRandomFileName());

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private TestIssuer Issuer => fixture.Main;

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_watch_and_a_lease_outlast_their_token_and_a_compaction()
    {
        var issued = new ConcurrentQueue<string>();
        var life = TimeSpan.FromSeconds(4);
        using var client = new GranaryClient(
            new GranaryClientOptions { Endpoints = { fixture.Server.Address }, TokenProvider = Issue, CallTimeout = Generous });
        await using var lease = await client.GrantLeaseAsync(Extended, Cancellation);
        var options = new WatchOptions { ReportProgress = true };
        await using var watch = client.WatchAsync(KeyRange.Prefix("app/idle/"), options, Cancellation).GetAsyncEnumerator(Cancellation);
        Assert.True(await watch.MoveNextAsync());
        life = Extended;
        await fixture.BecomesInvalid(issued.Last());

        Assert.NotNull(await client.RenewLeaseAsync(lease.Id, Cancellation));
        await client.PutAsync("app/other", "1", cancellationToken: Cancellation);
        var other = await client.PutAsync("app/other", "2", cancellationToken: Cancellation);
        await AuthSetup.AsRoot(fixture.Server, Cancellation, $"compact {other.Revision}");
        var put = await client.PutAsync("app/idle/a", "1", new PutOptions { LeaseId = lease.Id }, Cancellation);
        do
        {
            Assert.True(await watch.MoveNextAsync().AsTask().WaitAsync(Generous, Cancellation));
        }
        while (watch.Current.Events.Count == 0);
        Assert.Equal(put.Revision, Assert.Single(watch.Current.Events).Revision);
        Assert.False(lease.Lost.IsCancellationRequested);

        ValueTask<string> Issue(CancellationToken cancellationToken)
        {
            var current = life;
            var token = Issuer.Token(DateTimeOffset.UtcNow + current, "ann", "devs");
            if (current < Extended)
            {
                issued.Enqueue(token);
            }

            return new(token);
        }
    }

    [Fact]
    public async Task A_watch_waits_for_a_source_that_still_returns_the_expired_token()
    {
        var (isStale, staleReads, last) = (false, 0, "");
        var options = new GranaryClientOptions { Endpoints = { fixture.Server.Address }, CallTimeout = Generous };
        options.TokenProvider = _ => new(
            !isStale ? last = Issuer.Token(DateTimeOffset.UtcNow.AddSeconds(4), "ann", "devs")
            : Interlocked.Increment(ref staleReads) < 6 ? last
            : Issuer.Token("ann", "devs"));
        using var client = new GranaryClient(options);
        using var writer = fixture.Client(Issuer.Token("bob", "devs"));
        await using var watch = client.WatchAsync(KeyRange.Prefix("app/late/"), new WatchOptions { ReportProgress = true }, Cancellation)
            .GetAsyncEnumerator(Cancellation);
        Assert.True(await watch.MoveNextAsync());

        isStale = true;
        await fixture.BecomesInvalid(last);
        var put = await writer.PutAsync("app/late/a", "1", cancellationToken: Cancellation);
        while (watch.Current.Events.Count == 0)
        {
            Assert.True(await watch.MoveNextAsync().AsTask().WaitAsync(Generous, Cancellation));
        }

        Assert.Equal(put.Revision, Assert.Single(watch.Current.Events).Revision);
    }

    [Fact]
    public async Task A_token_is_refreshed_before_its_expiry_and_stays_in_use_while_the_callback_fails()
    {
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow);
        var count = 0;
        var options = new GranaryClientOptions { Endpoints = { fixture.Server.Address }, CallTimeout = Generous };
        options.TokenProvider = _ => Interlocked.Increment(ref count) is not 2 and var number
            ? new(Issuer.Token(time.GetUtcNow().AddHours(1), $"{number}"))
            : throw new InvalidOperationException("The provider is down.");
        using var calls = new GrpcCalls(options, time);
        Assert.Equal("oidc:test:1", await User());
        time.Advance(TimeSpan.FromMinutes(29));
        Assert.Equal(("oidc:test:1", 1), (await User(), count));

        time.Advance(TimeSpan.FromMinutes(2));
        Assert.Equal("oidc:test:1", await User());
        await Eventually.Holds("the new token is used", async () => await User() == "oidc:test:3", Generous, Cancellation);

        async Task<string> User()
        {
            time.Advance(TimeSpan.FromMilliseconds(200));
            var call = calls.Invoke(
                (invoker, with) => new Identities.IdentitiesClient(invoker).WhoAmIAsync(new(), with).ResponseAsync, Cancellation);
            return (await call).User;
        }
    }

    [Fact]
    public async Task A_token_file_is_read_again_after_a_rejection()
    {
        var options = new GranaryClientOptions { CallTimeout = Generous };
        options.UseConnectionString($"{fixture.Server.Address};TokenFile={_file}");
        using var client = new GranaryClient(options);
        await File.WriteAllTextAsync(_file, new IssuerKey("first").Sign(Issuer.Claims("ann")), Cancellation);
        Assert.Matches(
            "invalid auth token", (await Assert.ThrowsAsync<GranaryException>(() => client.GetAsync("app/no", Cancellation))).Message);
        await File.WriteAllTextAsync(_file, $"{Issuer.Token("ann", "devs")}\r\n", Encoding.Unicode, Cancellation);
        Assert.Null(await client.GetAsync("app/no", Cancellation));

        (options.UserName, options.Password) = ("ann", "secret");
        Assert.Matches("Set only one of", Assert.Throws<ArgumentException>(() => new GranaryClient(options)).Message);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Whoami_shows_the_identity_or_the_reason()
    {
        await File.WriteAllTextAsync(
            _file, Issuer.Token(new DateTimeOffset(2099, 1, 2, 3, 4, 5, default), "ann", "devs", "qa"), Cancellation);
        Assert.Equal(
            """
            user:    oidc:test:ann
            roles:   app
            groups:  oidc-group:test:devs, oidc-group:test:qa
            rules:   oidc-group:test:devs
            expires: 2099-01-02 03:04:05Z

            """,
            (await Run("whoami", _file)).All);
        Assert.Equal(0, (await Run("status", _file)).ExitCode);

        var expired = await Run("whoami", "/dev/stdin", $"\uFEFF{Issuer.Token(DateTimeOffset.UnixEpoch.AddYears(31), "ann")}\r\n");
        Assert.Equal(new Tool(1, "", "granary: invalid auth token: it expired at 2001-01-01 00:00:00Z (subject: \"ann\")\n"), expired);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_wrong_token_file_is_explained_without_its_content()
    {
        var token = Issuer.Token("ann");
        Assert.Matches("cannot be used: it does not exist", (await Run("whoami", _file)).Error);
        Assert.Equal("granary: --token-file takes the name of a file, not the token itself\n", (await Run("whoami", token)).Error);
        Assert.EndsWith("quotes or JSON\n", (await Run("whoami", "/dev/stdin", $"Bearer {token}")).Error, StringComparison.Ordinal);
    }

    private Task<Tool> Run(string command, string file, string input = "") =>
        Tool.End(Tool.StartGranary(command, "--endpoints", fixture.Server.Endpoint, "--token-file", file), Cancellation, input);
}
