using Granary.TestSupport;

namespace Granary.Console.Tests;

/// <summary>With a second provider, each has its own redirect URI.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Etcd, Need.NpmOidcProvider)]
public sealed class SeveralProvidersTests(Browser browser) : ProviderSignInTests(browser)
{
    private protected override string RedirectUri => AddressOf("?provider=corp");

    private protected override string[] Flags =>
        [.. base.Flags, $"--oidc-issuer=name=other,url=http://127.0.0.1:{LoopbackPorts.Take()},audience=granary,console-client-id=console"];
}
