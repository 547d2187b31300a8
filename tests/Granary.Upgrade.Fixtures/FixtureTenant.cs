using System.Security.Cryptography;
using Granary.Protos.Admin;
using Grpc.Net.Client;

namespace Granary.Upgrade.Fixtures;

/// <summary>The named store of <see cref="Fixture.Tenant"/>, with its own CA, rates, limits and URL, on members in three zones.</summary>
public sealed class FixtureTenant(FixtureCluster cluster, CancellationToken cancellationToken)
{
    private const string Name = FixtureStores.Live;

    // The tenant's CA and its client's certificate are part of the fixture, so they must not expire. The server's are new at each start.
    private static readonly DateTimeOffset Never = new(9999, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly FixtureStores _stores = new(cluster, cancellationToken);

    public Authority ServerAuthority { get; } = new(cluster.Members[0].Home, "server-ca");

    private (string, string) Client => (Path.Combine(cluster.Home, "client.pem"), Path.Combine(cluster.Home, "client-key.pem"));

    public Task Start()
    {
        var (certificate, key) = ServerAuthority.Issue("server");
        foreach (var (index, member) in cluster.Members.Index())
        {
            member.Flags.Add($"--listen-client-urls={member.Address},https://127.0.0.1:{LoopbackPorts.Take()}");
            member.Flags.Add($"--cert-file={certificate}");
            member.Flags.Add($"--key-file={key}");
            member.Flags.Add($"--trusted-ca-file={ServerAuthority.CertificateFile}");
            member.Flags.Add($"--zone=zone-{index}");
        }

        return _stores.Start();
    }

    public GrpcChannel Connect((string, string) client) =>
        Channels.WithCertificate($"https://127.0.0.1:{FixtureStores.PortOf(Name, member: 0)}", ServerAuthority, client);

    /// <summary>Reads the store's settings, and its content as the tenant's client.</summary>
    public async Task<List<string>> Read()
    {
        var settings = (await _stores.AwaitServing(Name)).Settings;
        using var channel = Connect(Client);
        return
        [
            $"CA {Convert.ToHexStringLower(SHA256.HashData(settings.Trust.Certificates.Single().Span))}",
            $"{settings.MaxRequestsPerSecond} requests and {settings.MaxBytesPerSecond} bytes per second",
            $"advertised at {settings.Advertise.ClientUrls}",
            .. Content.WithoutIds(await new Content(channel.CreateCallInvoker(), cancellationToken).ReadAll()),
        ];
    }

    /// <summary>Starts the members, creates and fills the store, and kills the members. Returns the content.</summary>
    internal async Task<List<string>> Write()
    {
        var authority = new Authority(cluster.Home, "tenant-ca", until: Never);
        authority.Issue("client", until: Never);
        await Start();
        await _stores.Command(
            "create", Name, FixtureStores.PortOption(Name), $"--trusted-ca-file={authority.CertificateFile}", "--max-rate=5000",
            "--max-byte-rate=50MB", "--advertise-client-urls=https://tenant.example:2379", "--retry-for=1m");
        using var channel = Connect(Client);
        var workload = new Workload(channel.CreateCallInvoker(), cancellationToken);
        await workload.Seed();
        await workload.History();
        await new KeyspaceAdmin.KeyspaceAdminClient(channel)
            .RangeSplitAsync(new RangeSplitRequest { Key = Utf8Text.Bytes("p") }, cancellationToken: cancellationToken);
        await workload.LimitsAndRanges("app/");
        var content = await Read();
        await Task.WhenAll(cluster.Members.Select(member => member.Kill(cancellationToken)));
        return content;
    }
}
