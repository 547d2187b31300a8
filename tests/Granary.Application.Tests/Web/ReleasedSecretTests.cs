using System.Security.Cryptography;
using Granary.Client;
using Granary.Upgrade.Fixtures;

namespace Granary.Application.Tests.Web;

/// <summary>A cluster that a release has closed with a secret opens with that secret, and stays closed.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class ReleasedSecretTests
{
    public static TheoryData<string, string> Fixtures => ReleasedShop.Named(Fixture.Secret);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task Its_instances_serve_their_state_and_admit_the_certificate_of_the_release_and_no_stranger(string release, string name)
    {
        var fixture = new Fixture(release, name);
        await using var cluster = await FixtureCluster.Prepare(name, Cancellation);
        fixture.ExtractTo(cluster.Home);
        var banks = new FixtureSecret(cluster, ReleasedBank.Program, Cancellation);
        await banks.Start();

        await Assert.AllAsync(banks.Instances, async bank => Assert.Equal(fixture.ExpectedContent(), await FixtureSecret.Read(bank)));
        await banks.Instances[0].Call("pay", $"{FixtureSecret.Account}/new");
        var entries = await ReleasedBank.AwaitEntry(banks.Instances[1], "account", FixtureSecret.Account, "new");
        Assert.Equal($"{fixture.ExpectedContent()[0]} new", entries);

        // Each side verifies the other, so both releases must derive the same CA from the secret.
        var store = cluster.Members[2].Endpoint;
        var files = banks.CertificateDirectory;
        await Put($"https://{store};CaFile={files}/ca.pem;CertificateFile={files}/cert.pem;KeyFile={files}/key.pem");
        await Put($"http://{store};SecretFile={banks.SecretFile}");
        foreach (var credentials in (string[])["", $";Secret={RandomNumberGenerator.GetHexString(64)}"])
        {
            var refusal = await Assert.ThrowsAsync<GranaryException>(() => Put($"http://{store}{credentials};CallTimeout=00:00:03"));
            Assert.Contains("secret", refusal.Message, StringComparison.Ordinal);
        }
    }

    private static async Task Put(string connectionString)
    {
        var options = new GranaryClientOptions();
        options.UseConnectionString(connectionString);
        await using var client = new GranaryClient(options);
        await client.PutAsync("admitted", "", cancellationToken: Cancellation);
    }
}
