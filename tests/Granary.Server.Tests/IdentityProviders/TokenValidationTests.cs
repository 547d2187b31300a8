using System.Buffers.Text;
using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Security.Oidc;
using Granary.Settings;
using Granary.TestSupport;
using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Server.Tests.IdentityProviders;

/// <summary>Which tokens are accepted, and how the issuers' keys are loaded.</summary>
[Collection(nameof(IssuerServer))]
[Trait(Tier.Name, Tier.Native)]
public sealed class TokenValidationTests(IssuerServer fixture)
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private TestIssuer Issuer => fixture.Main;

    [Theory]
    [InlineData("aud", "\"other\"", "its audience \"other\" is not \"granary\"")]
    [InlineData("aud", null, "its audience \"\" is not")]
    [InlineData("iss", "\"other\\nforged line\"", "its issuer \"other\\x0aforged line\" is not")]
    [InlineData("iss", null, "it has no iss claim")]
    [InlineData("exp", "1000000000", "it expired at 2001-09-09")]
    [InlineData("exp", null, "it has no exp claim")]
    [InlineData("sub", "\"ann\\noidc-group:test:devs\"", "its claim \"sub\" is not a string")]
    [InlineData("sub", null, "its claim \"sub\" is not a string")]
    [InlineData("sub", "[\"ann\"]", "its claim \"sub\" is not a string")]
    [InlineData("iss", "7", "its claim \"iss\" is not a string")]
    [InlineData("exp", "\"tomorrow\"", "its claim \"exp\" is not a number")]
    [InlineData("iat", "true", "its claim \"iat\" is not a number")]
    [InlineData("aud", "{}", "its claim \"aud\" is not a string or an array of strings")]
    [InlineData("jti", "7", "its claim \"jti\" is not a string")]
    public Task A_wrong_claim_is_rejected_with_the_reason(string claim, string? json, string reason) =>
        AssertRejected(TokenWith(claim, json is null ? null : JsonNode.Parse(json)), reason);

    [Fact]
    public async Task Clock_skew_is_allowed_before_a_token_but_not_after_it()
    {
        var now = DateTimeOffset.UtcNow.ToUnixTimeSeconds();
        await fixture.Accepted(TokenWith("nbf", now + 30));
        await AssertRejected(TokenWith("nbf", now + 3600), "it is not valid before");
        await AssertRejected(TokenWith("exp", now - 1), "it expired at");
    }

    [Fact]
    public async Task Unsigned_symmetric_forged_and_oversized_tokens_are_rejected()
    {
        var claims = Issuer.Claims("ann", "devs");
        var mac = HMACSHA256.HashData(Encoding.UTF8.GetBytes(Issuer.Key.Jwk()), Encoding.UTF8.GetBytes(Content("HS256")));
        await AssertRejected($"{Content("none")}.", "its algorithm \"none\" is not allowed");
        await AssertRejected($"{Content("HS256")}.{Base64Url.EncodeToString(mac)}", "its algorithm \"HS256\" is not allowed");
        await AssertRejected(Issuer.Key.Sign(claims, """{"alg":"RS256","crit":["b64"]}"""), "its header requires extensions");
        await AssertRejected(TokenWith("filler", new string('x', 13_000)), "the limit is 16384");
        await AssertRejected(new string('o', 64), "opaque");

        // The cache finds its entries by their signatures.
        var cached = Issuer.Token("bob");
        await fixture.Accepted(cached);

        // Concurrently, because each waits for the next load of the keys.
        string[] forged = [$"{Content("RS256")}.{cached.Split('.')[2]}", $"{Content("RS256")}.", fixture.Failing.Key.Sign(claims)];
        await Task.WhenAll(forged.Select(token => AssertRejected(token, "its signature is not from the issuer test")));

        string Content(string algorithm) =>
            $"{IssuerKey.Encode($$"""{"alg":"{{algorithm}}","kid":"first"}""")}.{IssuerKey.Encode(claims.ToJsonString())}";
    }

    [Fact]
    public async Task Neither_a_URL_nor_a_key_in_a_token_is_used()
    {
        using var other = new TestIssuer();
        var header = $$"""{"alg":"ES256","kid":"own","jku":"{{other.Url}}/keys","x5u":"{{other.Url}}/keys","jwk":{{other.Key.Jwk()}}}""";
        var verdict = await fixture.Verdict(other.Key.Sign(Issuer.Claims("ann"), header));
        Assert.Contains("the issuer test has no key \"own\"", verdict.Detail, StringComparison.Ordinal);
        await AssertRejected(other.Token("ann"), "is not exactly the url of an --oidc-issuer");
        Assert.Empty(other.Requests);
    }

    [Fact]
    public async Task The_bearer_token_goes_only_to_configured_hosts()
    {
        using var bucket = new TestIssuer();
        using var issuer = new TestIssuer { KeyHost = bucket };
        var file = Path.Combine(fixture.Server.Home, "bearer");
        await File.WriteAllTextAsync(file, "secret", Cancellation);

        await new IssuerDocuments(new("test", issuer.Url, "granary") { BearerTokenFile = file }).LoadKeys(Cancellation);

        Assert.Equal(("Bearer secret", null), (issuer.LastAuthorization, bucket.LastAuthorization));
    }

    [Fact]
    public async Task Keys_follow_a_rotation_and_unknown_IDs_cause_few_fetches()
    {
        var (issuer, next, weak) = (fixture.Rotating, new IssuerKey("next"), new IssuerKey("weak", "RS256", rsaBits: 1024));
        var old = issuer.Token("ann");
        await fixture.Accepted(old);

        var (clock, before) = (Stopwatch.StartNew(), Fetches());
        await Parallel.ForAsync(0, 200, new ParallelOptions { MaxDegreeOfParallelism = 100 }, async (i, _) =>
            Assert.NotEqual(Status.DefaultSuccess, await fixture.StatusOf(new IssuerKey($"unknown-{i}").Sign(issuer.Claims("ann")))));
        Assert.InRange(Fetches() - before, 1, 1 + (clock.Elapsed.TotalSeconds / 1.9));

        issuer.KeySet = IssuerKey.SetOf(weak, next);
        await fixture.Accepted(next.Sign(issuer.Claims("ann")));
        var verdicts = await Task.WhenAll(fixture.Verdict(old), fixture.Verdict(weak.Sign(issuer.Claims("ann"))));
        Assert.All(verdicts, static verdict => Assert.Contains("has no key", verdict.Detail, StringComparison.Ordinal));

        int Fetches() => issuer.Requests.Count(static path => path == "/keys");
    }

    [Theory]
    [InlineData("""{"alg":"ES256","kid":"first"}""")]
    [InlineData("""{"alg":"ES256"}""")]
    public async Task A_new_key_without_a_new_ID_is_loaded_and_forged_tokens_cause_few_fetches(string header)
    {
        using var issuer = new TestIssuer();
        using var issuers = new TrustedIssuers(IssuerOptions.ParseAll(issuer.Spec), NullLogger.Instance);
        var clock = Stopwatch.StartNew();
        await issuers.StartAsync(Cancellation);
        await Validated(issuers, issuer.Key.Sign(issuer.Claims("ann"), header));

        // If that token arrived during the first load, it has asked for another. The first rotation uses that one up.
        var second = new IssuerKey("first");
        issuer.KeySet = IssuerKey.SetOf(second);
        await Validated(issuers, second.Sign(issuer.Claims("ann"), header));

        var next = new IssuerKey("first");
        var token = next.Sign(issuer.Claims("ann"), header);
        var forged = await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => issuers.Validate(token, Cancellation)));
        Assert.All(forged, static verdict => Assert.IsType<TokenVerdict.Rejected>(verdict));

        issuer.KeySet = IssuerKey.SetOf(next);
        await Validated(issuers, token);
        Assert.InRange(issuer.Requests.Count(static path => path == "/keys"), 2, 1 + (clock.Elapsed.TotalSeconds / 1.9));
        await issuers.StopAsync(Cancellation);
    }

    [Theory]
    [InlineData("jwks-file")]
    [InlineData("jwks-url")]
    public async Task An_issuer_that_is_not_a_URL_works_with_configured_keys(string setting)
    {
        using var issuer = new TestIssuer();
        var file = Path.Combine(fixture.Server.Home, "rke.json");
        await File.WriteAllTextAsync(file, issuer.KeySet, Cancellation);
        var spec = $"name=k8s,url=rke,audience=granary,{setting}={(setting == "jwks-file" ? file : $"{issuer.Url}/keys")}";
        using var issuers = new TrustedIssuers(IssuerOptions.ParseAll(spec), NullLogger.Instance);
        await issuers.StartAsync(Cancellation);
        var claims = issuer.Claims("ann");
        claims["iss"] = "rke";
        await Validated(issuers, issuer.Key.Sign(claims));
        await issuers.StopAsync(Cancellation);
    }

    [Theory]
    [InlineData("bearer")]
    [InlineData("BEARER")]
    public async Task The_JSON_gateway_accepts_the_scheme_in_any_case(string scheme)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        http.DefaultRequestHeaders.Authorization = new(scheme, Issuer.Token("ann", "devs"));
        using var body = new StringContent("""{"key":"YXBwL2E="}""");
        using var response = await http.PostAsync($"{fixture.Server.Address}/v3/kv/range", body, Cancellation);
        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task Cached_keys_and_other_logins_work_while_issuers_are_down()
    {
        var waiting = fixture.StatusOf(fixture.Silent.Token("ann"));
        await fixture.Accepted(fixture.Failing.Token("before"));
        fixture.Failing.Status = HttpStatusCode.Forbidden;
        var unknown = await fixture.StatusOf(new IssuerKey("next").Sign(fixture.Failing.Claims("ann")));
        Assert.Equal(StatusCode.Unavailable, unknown.StatusCode);
        await fixture.Logged("cannot load the keys of the issuer failing", "status 403: set bearer-token-file");

        Assert.Equal("oidc:failing:after", (await fixture.WhoAmI(fixture.Failing.Token("after"))).User);
        await AuthSetup.AsRoot(fixture.Server, Cancellation, "user list");
        Assert.Equal("granary: the keys of the issuer silent cannot be loaded; see the server's log", (await waiting).Detail);
    }

    [Fact]
    public async Task A_key_file_is_reloaded_and_the_configured_claims_are_used()
    {
        var claims = fixture.InFile.Claims("1", "ignored");
        (claims["email"], claims["realm_access"]) = ("zoë@example.com", JsonNode.Parse("""{"roles":["ops",7,"a\nb"]}"""));
        var token = fixture.InFile.Key.Sign(claims);
        var identity = await fixture.WhoAmI(token);
        Assert.Equal(("oidc:file:zoë@example.com", "oidc-group:file:ops"), (identity.User, Assert.Single(identity.Groups)));
        claims["email_verified"] = false;
        await AssertRejected(fixture.InFile.Key.Sign(claims), "has not verified its email address");

        await File.WriteAllTextAsync(fixture.KeyFile, IssuerKey.SetOf(new IssuerKey("first")), Encoding.UTF8, Cancellation);
        await fixture.BecomesInvalid(token);
        Assert.Empty(fixture.InFile.Requests);
    }

    // A busy machine may not load the keys within one call.
    private static Task Validated(TrustedIssuers issuers, string token) =>
        Eventually.Holds(
            "the token is accepted",
            async () => await issuers.Validate(token, Cancellation) is TokenVerdict.Accepted,
            Generous,
            Cancellation);

    private string TokenWith(string claim, JsonNode? value)
    {
        var claims = Issuer.Claims("ann", "devs");
        claims.Remove(claim);
        if (value is not null)
        {
            claims[claim] = value;
        }

        return Issuer.Key.Sign(claims);
    }

    private async Task AssertRejected(string token, string reason)
    {
        Assert.Contains(reason, (await fixture.Verdict(token)).Detail, StringComparison.Ordinal);

        // The log is throttled, so the call may have to be repeated.
        await Eventually.Holds(
            "the reason is logged",
            async () =>
            {
                var read = new KV.KVClient(fixture.Server.Channel).RangeAsync(new() { Key = Bytes("app/a") }, IssuerServer.With(token));
                var failure = await Assert.ThrowsAsync<RpcException>(() => read.ResponseAsync);
                Assert.Equal("etcdserver: invalid auth token", failure.Status.Detail);
                return fixture.Server.Log.Split('\n').Any(line => ((string[])["rejected a token from", reason]).All(line.Contains));
            },
            Generous,
            Cancellation);
    }
}
