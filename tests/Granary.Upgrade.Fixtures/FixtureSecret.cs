using System.Security.Cryptography;

namespace Granary.Upgrade.Fixtures;

/// <summary>
/// The data of <see cref="Fixture.Secret"/>: three instances of the bank on Raft, their secret, and a client certificate that the release
/// has derived from it.
/// </summary>
public sealed class FixtureSecret
{
    public const string Account = "ann";

    private readonly FixtureCluster _cluster;
    private readonly CancellationToken _cancellation;

    public FixtureSecret(FixtureCluster cluster, string program, CancellationToken cancellationToken)
    {
        _cluster = cluster;
        _cancellation = cancellationToken;
        foreach (var member in cluster.Members)
        {
            member.Flags.Add($"--secret-file={SecretFile}");
        }

        Instances = [.. cluster.Members.Select(member => new ShopInstance(member, program, cancellationToken))];
    }

    public IReadOnlyList<ShopInstance> Instances { get; }

    public string SecretFile => Path.Combine(_cluster.Home, "secret");

    /// <summary>The directory that <c>granary certificate</c> has written.</summary>
    public string CertificateDirectory => Path.Combine(_cluster.Home, "client");

    public static async Task<string[]> Read(ShopInstance bank) => [await bank.Call("account", Account)];

    public Task Start() => Task.WhenAll(_cluster.Members.Select(member => member.StartAgain(_cancellation)));

    /// <summary>Starts the instances, fills them and stops them. Returns the content.</summary>
    internal async Task<string[]> Write()
    {
        await File.WriteAllTextAsync(SecretFile, RandomNumberGenerator.GetHexString(64), _cancellation);
        FixtureWriter.Require(await Tool.Granary(_cancellation, "certificate", CertificateDirectory, $"--secret-file={SecretFile}"));
        await Start();
        foreach (var (number, bank) in Instances.Index())
        {
            await bank.Call("pay", $"{Account}/from-{number}");
        }

        await Eventually.Holds("the payments are booked", AreBooked, TimeSpan.FromMinutes(1), _cancellation);
        var content = await Read(Instances[0]);
        await Task.WhenAll(_cluster.Members.Select(member => member.Stop(_cancellation)));
        return content;

        async Task<bool> AreBooked() => await Instances[0].Call("receipts", Account) == "from-0 from-1 from-2";
    }
}
