namespace Granary.Console.Tests;

/// <summary>A browser that presents a client certificate.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Etcd)]
public sealed class CertificateTests(Browser browser) : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("granary-console-").FullName;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task A_user_with_a_named_certificate_gets_a_clear_reason_why_nothing_is_shown()
    {
        var authority = new Authority(_directory, "authority");
        var own = authority.Issue("server");
        var ann = authority.Issue("ann");
        var address = $"https://127.0.0.1:{LoopbackPorts.Take()}";
        await using var server = await Server.Start(
            Product.Granary, Cancellation, "--engine", "memory", "--listen-client-urls", address, "--advertise-client-urls", address,
            "--cert-file", own.CertificateFile, "--key-file", own.KeyFile, "--trusted-ca-file", authority.CertificateFile, "--client-cert-auth");
        foreach (var command in (string[])["user add root:roots", "user grant-role root root", "auth enable"])
        {
            Assert.Equal(0, (await Tool.Etcdctl(address, authority, ann, Cancellation, command.Split(' '))).ExitCode);
        }

        await using var window = await browser.Window(new BrowserNewContextOptions
        {
            IgnoreHTTPSErrors = true,
            ClientCertificates = [new ClientCertificate { Origin = address, CertPath = ann.CertificateFile, KeyPath = ann.KeyFile }],
        });
        var page = await window.NewPageAsync();
        foreach (var view in (string[])["keys", "leases", "cluster"])
        {
            await page.GotoAsync($"{address}/console/#/{view}");
            await Assertions.Expect(page.GetByText("The client certificate of this browser has a common name (CN).").First).ToBeVisibleAsync();
        }
    }
}
