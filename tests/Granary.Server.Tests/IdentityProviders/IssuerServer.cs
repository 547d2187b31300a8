using System.Text;
using Granary.Client;
using Granary.Protos.Admin;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Server.Tests.IdentityProviders;

/// <summary>A server with authentication and several issuers. The group devs of the main one has the role app.</summary>
public sealed class IssuerServer : IAsyncLifetime
{
    private readonly List<TestIssuer> _issuers = [];

    public IssuerServer()
    {
        (Main, Rotating, Failing) = (Add("test", "RS256"), Add("rotating"), Add("failing"));
        (Silent, InFile) = (Add("silent"), Add("file", "PS256"));
        Silent.Status = null;
    }

    public TestIssuer Main { get; }

    public TestIssuer Rotating { get; }

    public TestIssuer Failing { get; }

    /// <summary>An issuer that has never responded.</summary>
    public TestIssuer Silent { get; }

    /// <summary>An issuer whose keys are in <see cref="KeyFile"/>, and whose claims are email and realm_access.roles.</summary>
    public TestIssuer InFile { get; }

    public TestSupport.Server Server { get; } =
        TestSupport.Server.NotStarted(Product.Granary, "--engine=memory", "--bcrypt-cost=4", "--audit-log=stderr");

    public string KeyFile => Path.Combine(Server.Home, "keys.json");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static CallOptions With(string token) => new(new Metadata { { "token", token } }, DateTime.UtcNow + Generous, Cancellation);

    public async ValueTask InitializeAsync()
    {
        await File.WriteAllTextAsync(KeyFile, $"{InFile.KeySet}\n".ReplaceLineEndings("\r\n"), Encoding.Unicode, Cancellation);
        Server.Flags.Add($"{Main.Flag};{Rotating.Spec};{Failing.Spec}");
        Server.Flags.Add(Silent.Flag);
        Server.Flags.Add($"{InFile.Flag},jwks-file={KeyFile},refresh-interval=1s,username-claim=email,groups-claim=realm_access.roles");
        await Server.StartAgain(Cancellation);
        await AuthSetup.Enable(Server, Cancellation, "oidc-group:test:devs");
        await Accepted(Main.Token("first"));
    }

    public Task<WhoAmIResponse> WhoAmI(string token) =>
        new Identities.IdentitiesClient(Server.Channel).WhoAmIAsync(new WhoAmIRequest(), With(token)).ResponseAsync;

    /// <summary>The status of a call that needs only a valid token.</summary>
    public async Task<Status> StatusOf(string token) =>
        await Record.ExceptionAsync(() => WhoAmI(token)) is { } failure ? ((RpcException)failure).Status : Status.DefaultSuccess;

    /// <summary>Like <see cref="StatusOf"/>, but retries if a busy machine has not loaded the keys in time.</summary>
    public async Task<Status> Verdict(string token)
    {
        var status = default(Status);
        await Eventually.Holds(
            "there is a verdict",
            async () => (status = await StatusOf(token)).StatusCode != StatusCode.Unavailable,
            Generous,
            Cancellation);
        return status;
    }

    public async Task Accepted(string token) => Assert.Equal(Status.DefaultSuccess, await Verdict(token));

    public Task BecomesInvalid(string token) => Eventually.Holds(
        "the token is invalid", async () => (await StatusOf(token)).StatusCode == StatusCode.Unauthenticated, Generous, Cancellation);

    public Task Logged(params string[] parts) => Eventually.Holds(
        $"a log line has {string.Join(" and ", parts)}",
        () => Task.FromResult(Server.Log.Split('\n').Any(line => parts.All(line.Contains))),
        Generous,
        Cancellation);

    public GranaryClient Client(string token) =>
        new(new GranaryClientOptions { Endpoints = { Server.Address }, TokenProvider = _ => new(token), CallTimeout = Generous });

    public async ValueTask DisposeAsync()
    {
        await Server.DisposeAsync();
        _issuers.ForEach(static issuer => issuer.Dispose());

        // Every JSON web token starts like this.
        Assert.DoesNotContain("eyJ", Server.Log, StringComparison.Ordinal);
    }

    private TestIssuer Add(string name, string algorithm = "ES256")
    {
        _issuers.Add(new TestIssuer(name, algorithm));
        return _issuers[^1];
    }
}

[CollectionDefinition(nameof(IssuerServer))]
public sealed class SharedIssuerServer : ICollectionFixture<IssuerServer>;
