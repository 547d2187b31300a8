using System.Text.Json.Nodes;
using Granary.Api;
using Granary.Mvcc.Auth;

namespace Granary.WebConsole;

/// <summary>What the page needs to know before a sign-in: its settings, and the servers that it may call.</summary>
internal sealed class ConsoleSettings(ConsoleOptions options, IIdentityProviders? providers = null, ApiOptions? api = null)
{
    /// <summary>
    /// The content security policy. Scripts and styles are restricted to this server, so a stored value is never executed. Requests may
    /// also go to the token endpoints of the identity providers.
    /// </summary>
    public string Policy =>
        $"default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'{string.Concat(SignIns.Select(SourceOf))}; "
        + "img-src 'self' data:; frame-ancestors 'none'; base-uri 'none'; form-action 'none'";

    private IReadOnlyList<SignInProvider> SignIns => providers?.SignInProviders ?? [];

    public string ToJson()
    {
        var settings = new JsonObject
        {
            ["readOnly"] = options.IsReadOnly,
            ["version"] = ProductVersion.Granary,
            ["name"] = options.Name,
            ["grainDashboard"] = options is { HasGateway: true, HasGrainDashboard: true },
        };
        if (api?.StoreName is { Length: > 0 } store)
        {
            settings["store"] = store;
        }

        if (providers is not null)
        {
            settings["providers"] = new JsonArray([.. SignIns.Select(Describe)]);
        }

        return settings.ToJsonString();
    }

    private static string SourceOf(SignInProvider provider) =>
        provider.TokenEndpoint is { } url ? $" {url.Scheme}://{url.IdnHost}:{url.Port}" : "";

    private static JsonObject Describe(SignInProvider provider) => new()
    {
        ["name"] = provider.Name,
        ["issuer"] = provider.Issuer,
        ["clientId"] = provider.ClientId,
        ["scopes"] = provider.Scopes,
        ["authorizationEndpoint"] = provider.AuthorizationEndpoint?.AbsoluteUri,
        ["tokenEndpoint"] = provider.TokenEndpoint?.AbsoluteUri,
    };
}
