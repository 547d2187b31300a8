using System.Collections;
using System.Text;
using Granary.Hosting;
using Granary.Security.Oidc;
using Granary.Settings;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Server.Tests.IdentityProviders;

/// <summary>The forms of <c>--oidc-issuer</c>, and its errors. Nothing here is fetched.</summary>
public sealed class IssuerSettingsTests : IDisposable
{
    private const string Valid = "name=a,url=https://a.example,audience=granary";

    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    [Fact]
    public void A_configuration_file_lists_issuers_as_sections_or_as_text()
    {
        const string Yaml = $"""
            oidc-issuer:
              - name: b
                url: https://b.example/realms/x/
                audience: 1234
                ca-file:
                console-client-id: ui
                console-scopes: openid groups
              - {Valid}

            """;
        File.WriteAllText(_file, Yaml.ReplaceLineEndings("\r\n"), Encoding.UTF8);
        Assert.Equal(
            [
                new IssuerOptions("b", "https://b.example/realms/x/", "1234") { ConsoleClientId = "ui", ConsoleScopes = "openid groups" },
                new IssuerOptions("a", "https://a.example", "granary"),
            ],
            Read([], _file));

        File.WriteAllText(_file, "oidc-issuer: {name: a, audience: 'x,url=y'}");
        Assert.Matches("oidc-issuer.audience must be one plain value", Assert.Throws<SettingsException>(() => Read([], _file)).Message);
    }

    [Theory]
    [InlineData("https://a.example", "write name=NAME,url=URL,audience=AUDIENCE")]
    [InlineData("name=a,url=https://a.example", "audience is missing")]
    [InlineData("name=a:b,url=https://a.example,audience=x", "the name \"a:b\" must be")]
    [InlineData("name=a,url=http://a.example,audience=x", "url must be an https:// URL")]
    [InlineData("name=a,url=https://a.example/.well-known/openid-configuration,audience=x", "must be the tokens' iss claim")]
    [InlineData("name=a,url=rke,audience=x", "Any other issuer needs jwks-file or jwks-url")]
    [InlineData("name=a,url=rke,audience=x,jwks-url=http://a.example", "jwks-url must be an https:// URL")]
    [InlineData("name=a,url=rke,audience=x,jwks-file=x,console-client-id=x", "for console-client-id, url must be")]
    [InlineData($"{Valid},jwks_url=x", "did you mean \"jwks-url\"?")]
    [InlineData($"{Valid},jwks-url=https://a.example,jwks-file=x", "not both")]
    [InlineData($"{Valid},refresh-interval=0", "from 1s to 1d")]
    [InlineData($"{Valid},console-client-id=x,console-scopes=email", "must include openid")]
    [InlineData($"{Valid},{Valid}", "name is set twice")]
    [InlineData($"{Valid};{Valid}", "is used by two issuers")]
    public void An_invalid_issuer_is_explained(string spec, string message) => Assert.Contains(
        message, Assert.Throws<SettingsException>(() => Read(new() { ["oidc-issuer"] = spec })).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("jwks-file", "-----BEGIN PUBLIC KEY-----", "is not JSON")]
    [InlineData("jwks-file", "{}", "is not a JSON Web Key Set")]
    [InlineData("bearer-token-file", "\n", "the token is empty")]
    [InlineData("ca-file", "{}", "ca-file")]
    public void An_unusable_file_stops_the_start(string setting, string content, string message)
    {
        File.WriteAllText(_file, content);
        var issuers = IssuerOptions.ParseAll($"{Valid},{setting}={_file}");
        var failure = Assert.Throws<SettingsException>(() => new TrustedIssuers(issuers, NullLogger.Instance));
        Assert.Matches($"^--oidc-issuer a: .*{message}", failure.Message);
    }

    private static IReadOnlyList<IssuerOptions> Read(Dictionary<string, string> flags, string? file = null) =>
        ServerSettings.Read(flags, file, new Hashtable(), static warning => Assert.Fail(warning)).Issuers;
}
