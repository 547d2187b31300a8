using System.Text.Json;
using System.Text.RegularExpressions;

namespace Granary.Integration.Tests.Helm;

/// <summary>The chart's values for identity providers.</summary>
[Needs(Need.Helm)]
public sealed class ChartOidcTests : IntegrationTest
{
    [Fact]
    [Needs(Need.Curl)]
    public async Task A_server_with_the_rendered_flag_accepts_a_token_by_the_rules_of_the_rendered_Job()
    {
        using var issuer = new TestIssuer();
        var url = $"https://127.0.0.1:{LoopbackPorts.Take()}";
        var rendered = await Render($$"""
            oidc:
              issuers:
                - {name: corp, url: "{{url}}", audience: granary, usernameClaim: sub, groupsClaim: groups, refreshInterval: 1m,
                   consoleClientId: console, consoleScopes: openid groups, existingSecret: corp, jwksKey: keys.json}
              rules:
                - {issuer: corp, group: 'R&D "$(x)" \ é', roles: [app, root]}
                - {issuer: corp, subject: ann, roles: [own]}
            """);
        Assert.Contains("{ name: oidc-0, mountPath: /etc/granary/oidc-0,", rendered, StringComparison.Ordinal);
        Assert.Contains("""{"name":"oidc-0","secret":{"secretName":"corp"}}""", rendered, StringComparison.Ordinal);

        await using var server = Server.NotStarted(Product.Granary, "--engine=memory", "--bcrypt-cost=4");
        server.Flags.Add(Literal("- (\"--oidc-issuer=.*)").Replace("/etc/granary/oidc-0", server.Home, StringComparison.Ordinal));
        await File.WriteAllTextAsync(Path.Combine(server.Home, "keys.json"), issuer.KeySet, Cancellation);

        // The server's own JSON web tokens must work alongside the issuer's.
        await File.WriteAllTextAsync(Path.Combine(server.Home, "secret"), new string('s', 64), Cancellation);
        server.Flags.Add("--auth-token=jwt,sign-method=HS256,priv-key=secret");
        await server.StartAgain(Cancellation);
        var claims = issuer.Claims("ann", "R&D \"$(x)\" \\ é");
        claims["iss"] = url;
        Assert.Matches("(?s)oidc:corp:ann.*no rule matches.*authentication is disabled", await WhoAmI());

        // An install, and an upgrade that finds everything in place.
        Needs.Use(Need.Curl);
        for (var run = 0; run < 2; run++)
        {
            var script = Tool.Start(
                "sh",
                ["-c", Literal(@"command: \[sh, -c, (.*ROOT_PASSWORD.*)\]")],
                ("ENDPOINT", server.Address), ("ROOT_PASSWORD", "root"), ("RULE_CALLS", Literal(@"name: RULE_CALLS\s+value: (.*)")));
            var job = await Tool.End(script, Cancellation);
            Assert.True(job.ExitCode == 0, job.All);
        }

        Assert.Matches("roles: +app, own, root\n", await WhoAmI());

        async Task<string> WhoAmI()
        {
            var whoami = Tool.StartGranary("whoami", $"--endpoints={server.Endpoint}", "--token-file=/dev/stdin");
            return (await Tool.End(whoami, Cancellation, issuer.Key.Sign(claims))).All;
        }

        // As Kubernetes passes it to the container.
        string Literal(string pattern) => JsonSerializer.Deserialize<string>(Regex.Match(rendered, pattern).Groups[1].Value)!
            .Replace("$$", "$", StringComparison.Ordinal);
    }

    [Fact]
    public async Task Service_accounts_are_verified_with_the_pods_own_token_and_the_clusters_CA()
    {
        var rendered = await Render("oidc: {kubernetes: {enabled: true}}");
        Assert.Matches("--oidc-issuer=name=k8s,.*ca-file=/etc/granary/oidc-k8s/ca.crt,bearer-token-file=.*/oidc-k8s/token", rendered);
        Assert.Matches("name: oidc-k8s, mountPath: /etc/granary/oidc-k8s,", rendered);
        Assert.Matches("\"oidc-k8s\".*serviceAccountToken.*\"path\":\"token\".*kube-root-ca.crt", rendered);
    }

    private static async Task<string> Render(string values)
    {
        const string Common = "image: {repository: granary}\ntrustedNetwork: true\nauth: {enabled: true, existingSecret: root}\n";
        var run = await Chart.Run(["template", "store"], Common + values, Cancellation);
        Assert.True(run.ExitCode == 0, run.All);
        return run.Output;
    }
}
