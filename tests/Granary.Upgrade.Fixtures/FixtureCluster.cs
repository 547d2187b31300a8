namespace Granary.Upgrade.Fixtures;

/// <summary>The three Raft members that write or open a fixture.</summary>
public sealed class FixtureCluster : IAsyncDisposable
{
    // Peer URLs are part of the stored data, so their ports are fixed. They are below those that LoopbackPorts allocates.
    private const int FirstPeerPort = 19_381;

    private readonly FileStream _ports;

    private FixtureCluster(FileStream ports, string[] flags)
    {
        _ports = ports;
        var peers = Enumerable.Range(0, 3).Select(static i => (Name: $"member-{i}", Url: $"http://127.0.0.1:{FirstPeerPort + i}")).ToList();
        var cluster = string.Join(',', peers.Select(static peer => $"{peer.Name}={peer.Url}"));
        Members = peers.ConvertAll(peer => Server.NotStarted(
            Product.Granary,
            [
                "--engine=raft", $"--name={peer.Name}", $"--data-dir={Path.Combine(Home, peer.Name)}", $"--listen-peer-urls={peer.Url}",
                $"--initial-cluster={cluster}", "--election-timeout=3000", .. flags,
            ]));
    }

    /// <summary>The parent of the members' data directories.</summary>
    public string Home { get; } = Directory.CreateTempSubdirectory("granary-fixture-").FullName;

    /// <summary>The second member lacks a fixture's last writes. In <see cref="Fixture.Witness"/>, the third is the witness.</summary>
    public IReadOnlyList<Server> Members { get; }

    /// <summary>Waits until no other test run uses the peer ports, and creates the members without starting them.</summary>
    public static async Task<FixtureCluster> Prepare(string fixtureName, CancellationToken cancellationToken, params string[] flags)
    {
        FileStream? ports = null;
        await Eventually.Holds(
            "the peer ports are free",
            () => Task.FromResult((ports = LoopbackPorts.Claim(FirstPeerPort)) is not null),
            TimeSpan.FromMinutes(10),
            cancellationToken);
        var cluster = new FixtureCluster(ports!, flags);
        if (fixtureName == Fixture.Witness)
        {
            cluster.Members[2].Flags.Add("--witness");
        }

        return cluster;
    }

    public async ValueTask DisposeAsync()
    {
        await using (_ports)
        {
            await Task.WhenAll(Members.Select(static member => member.DisposeAsync().AsTask()));
            Directory.Delete(Home, recursive: true);
        }
    }
}
