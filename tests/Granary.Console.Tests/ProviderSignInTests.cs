namespace Granary.Console.Tests;

/// <summary>The sign-in by authorization code, against npm's oidc-provider, which requires PKCE.</summary>
[Needs(Need.Etcd, Need.NpmOidcProvider)]
public class ProviderSignInTests(Browser browser) : ConsoleTest(browser)
{
    private readonly string _issuer = $"http://127.0.0.1:{LoopbackPorts.Take()}";

    private protected virtual string RedirectUri => AddressOf("");

    private protected override string[] Flags =>
    [
        .. base.Flags, "--bcrypt-cost=4",
        $"--oidc-issuer=name=corp,url={_issuer},audience=granary,console-client-id=console,console-scopes=openid groups",
    ];

    [Fact]
    public async Task A_user_returns_to_the_view_with_the_roles_of_a_group()
    {
        await Put(("app/color", "blue"), ("secret", "x"));
        await Enable();
        var page = await OpenProvider("#/live?prefix=app/");
        await LogIn(page, "ann");
        await Assertions.Expect(page.GetByRole(AriaRole.Banner).First).ToContainTextAsync("Signed in as oidc:corp:ann");
        await Assertions.Expect(page.GetByTestId("state")).ToHaveTextAsync("watching");
        Assert.StartsWith(AddressOf("#/live?prefix=app"), page.Url, StringComparison.Ordinal);
        Assert.Equal(0, await page.EvaluateAsync<int>("() => localStorage.length + sessionStorage.length"));

        await page.GotoAsync(AddressOf("#/keys"));
        await Assertions.Expect(page.GetByTestId("tree-count")).ToHaveTextAsync("1 key");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task An_identity_without_a_role_is_named_until_an_administrator_adds_its_rule()
    {
        const string Name = "oidc:corp:<i>zoë</i>";
        await Enable();
        var page = await OpenProvider("");
        await LogIn(page, "<i>zoë</i>");
        await Assertions.Expect(Dialog(page)).ToContainTextAsync($"{Name} has no role");

        await AuthSetup.AsRoot(
            Server, Cancellation, "user add oidc-group:corp:admins --no-password", "user grant-role oidc-group:corp:admins root");
        var admin = await OpenProvider("#/access");
        await LogIn(admin, "admin");
        await Button(admin, "Add rule").ClickAsync();
        await Dialog(admin).GetByLabel("Name").FillAsync(Name);
        await Button(Dialog(admin), "Add").ClickAsync();
        await Button(admin, $"Delete {Name}").WaitForAsync();
        await AuthSetup.AsRoot(Server, Cancellation, $"user grant-role {Name} app");

        // The provider remembers the login.
        await Button(page, "Sign in with corp").ClickAsync();
        await Assertions.Expect(page.GetByRole(AriaRole.Banner).First).ToContainTextAsync($"Signed in as {Name}");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_denial_and_a_response_to_another_attempt_are_reported()
    {
        await Enable();
        var page = await OpenProvider("");
        await LogIn(page, "blocked");
        await Assertions.Expect(Dialog(page)).ToContainTextAsync("The provider denied the sign-in: <b>blocked</b>");

        (string, string)[] changes = [("state", "The response"), ("redirectUri", "The response"), ("nonce", "The ID token")];
        foreach (var (field, message) in changes)
        {
            page = await OpenProvider("");
            await page.AddInitScriptAsync($$"""
                const stored = sessionStorage.getItem('granary.sign-in');
                if (stored) sessionStorage.setItem('granary.sign-in', JSON.stringify({ ...JSON.parse(stored), {{field}}: 'other' }));
                """);
            await LogIn(page, "ann");
            await Assertions.Expect(Dialog(page)).ToContainTextAsync($"{message} does not belong");
        }
    }

    // The console learns from this status that it needs a sign-in.
    private protected override bool Expects(string complaint) => complaint.Contains("status of 400", StringComparison.Ordinal);

    private protected override async Task<Daemon?> StartCompanion()
    {
        var modules = Needs.Use(Need.NpmOidcProvider);
        var script = Path.Combine(Repository.Root, "tests", "Granary.Console.Tests", "oidc-provider.mjs");
        var provider = new Daemon(Tool.Start("node", [script, modules, _issuer, RedirectUri]));
        await Eventually.Holds(
            "the provider listens",
            () => Task.FromResult(provider.HasExited || provider.Lines.Contains("listening")),
            Extended,
            Cancellation);
        Assert.False(provider.HasExited, string.Join('\n', provider.Lines));
        return provider;
    }

    private static async Task LogIn(IPage page, string account)
    {
        await page.GetByLabel("Account").FillAsync(account);
        await Button(page, "Log in").ClickAsync();
    }

    private async Task Enable()
    {
        await AuthSetup.Enable(Server, Cancellation, "oidc-group:corp:readers");
        await Eventually.Holds(
            "the server has discovered the provider",
            async () =>
                (await PlainHttp.Get(AddressOf("settings.json"), Cancellation)).Contains($"{_issuer}/token", StringComparison.Ordinal),
            Generous,
            Cancellation);
    }

    private async Task<IPage> OpenProvider(string view)
    {
        var page = await Open(view);
        await Button(page, "Sign in with corp").ClickAsync();
        await Button(page, "Log in").WaitForAsync();
        return page;
    }
}
