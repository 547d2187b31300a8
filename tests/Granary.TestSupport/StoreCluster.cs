using Granary.Protos.Admin;
using Grpc.Core;
using Grpc.Net.Client;

namespace Granary.TestSupport;

/// <summary>The named stores of a Raft group. Its members share one address, so each adds its own offset to a store's port.</summary>
public sealed class StoreCluster(RaftGroup group) : IDisposable
{
    // With the offsets of 20 members, these stay below the ports that servers get.
    private const int FirstPort = 14_000;
    private const int PortsPerMember = 300;
    private const int Zones = 3;

    private readonly Dictionary<string, int> _ports = [];
    private readonly List<IDisposable> _owned = [];

    public RaftGroup Group => group;

    /// <summary>The admin API at the first running member.</summary>
    public StoreAdmin.StoreAdminClient Admin => new(group.Servers.First(static server => server.IsRunning).Channel);

    /// <summary>Starts the founding members.</summary>
    public async Task Found(int size, CancellationToken cancellationToken)
    {
        foreach (var server in group.Prepare(size))
        {
            Prepare(server);
        }

        await group.StartAll(cancellationToken);
    }

    /// <summary>Starts a voter and a read replica in each of three zones. Member i is in the zone i % 3.</summary>
    public Task FoundInZones(CancellationToken cancellationToken)
    {
        Server[] members = [.. group.Prepare(Zones), .. Enumerable.Range(0, Zones).Select(_ => group.PrepareReadReplica())];
        Array.ForEach(members, member => Prepare(member).Flags.Add($"--zone={ZoneOf(member)}"));
        return group.StartAll(cancellationToken);
    }

    public string ZoneOf(Server server) => $"zone-{IndexOf(server) % Zones}";

    /// <summary>Adds and starts a read replica, which hosts stores without changing the default store's quorum.</summary>
    public async Task<Server> AddHost(CancellationToken cancellationToken, params string[] flags)
    {
        var server = Prepare(group.PrepareReadReplica());
        Array.ForEach(flags, server.Flags.Add);
        await server.StartAgain(cancellationToken);
        return server;
    }

    /// <summary>Gives a member of the group the flags that its next start needs.</summary>
    public Server Prepare(Server server)
    {
        server.Flags.Add("--engine=raft");
        server.Flags.Add($"--store-port-offset={OffsetOf(server)}");
        return server;
    }

    /// <summary>Gives a member TLS and routing by name. Its certificate has only its own names, and it trusts that CA's clients.</summary>
    public static void ServeTls(Server member, Authority authority)
    {
        var (certificate, key) = authority.Issue(member.MemberName, $"*.{member.MemberName}.test");
        string[] flags =
        [
            $"--listen-client-urls=https://{member.Endpoint}", $"--advertise-client-urls=https://{member.Endpoint}",
            $"--cert-file={certificate}", $"--key-file={key}", $"--trusted-ca-file={authority.CertificateFile}",
            $"--advertise-store-urls={UrlByName("{store}", member)}",
        ];
        Array.ForEach(flags, member.Flags.Add);
    }

    public static string UrlByName(string store, Server member) =>
        $"https://{store}.{member.MemberName}.test:{new Uri(member.Address).Port}";

    /// <summary>The arguments with which a command reaches the default store of a member with TLS, as root.</summary>
    public static string[] TlsArguments(Server member, Authority authority)
    {
        var (certificate, key) = authority.Issue("root");
        return [$"--endpoints=https://{member.Endpoint}", $"--cacert={authority.CertificateFile}", $"--cert={certificate}", $"--key={key}"];
    }

    /// <summary>The port that is reserved for a store, without an offset.</summary>
    public int PortOf(string store)
    {
        lock (_owned)
        {
            for (var attempt = 0; !_ports.ContainsKey(store) && attempt < 100 * PortsPerMember; attempt++)
            {
                var port = FirstPort + Random.Shared.Next(PortsPerMember);
                if (LoopbackPorts.Claim(port) is { } claim)
                {
                    _owned.Add(claim);
                    _ports[store] = port;
                }
            }

            return _ports[store];
        }
    }

    public string EndpointOf(string store, Server server) => $"127.0.0.1:{PortOf(store) + OffsetOf(server)}";

    public string AddressOf(string store, Server server) => $"http://{EndpointOf(store, server)}";

    /// <summary>Opens a channel to a store at one member. It is disposed of with this object.</summary>
    public GrpcChannel Connect(string store, Server server) => Own(Channels.WithoutBackoff(AddressOf(store, server)));

    /// <summary>Disposes of a channel with this object.</summary>
    public GrpcChannel Own(GrpcChannel channel)
    {
        lock (_owned)
        {
            _owned.Add(channel);
        }

        return channel;
    }

    public Server MemberNamed(string name) => group.Servers.Single(server => server.MemberName == name);

    /// <summary>Creates a store on its reserved port, and waits until it is ready.</summary>
    public async Task<StoreStatus> Create(string store, CancellationToken cancellationToken, Action<StoreCreateRequest>? configure = null)
    {
        var request = new StoreCreateRequest { Name = store, Settings = new StoreSettings { Port = PortOf(store) } };
        configure?.Invoke(request);
        await Admin.StoreCreateAsync(request, cancellationToken: cancellationToken);
        return await AwaitReady(store, cancellationToken);
    }

    /// <summary>Waits until all replicas of a store serve, and none is moving. It may have fewer than it wants.</summary>
    public Task<StoreStatus> AwaitReady(string store, CancellationToken cancellationToken) =>
        Await(store, IsSettled, cancellationToken);

    /// <exception cref="TimeoutException">The condition does not hold in time. The message has the last status.</exception>
    public async Task<StoreStatus> Await(string store, Func<StoreStatus, bool> holds, CancellationToken cancellationToken)
    {
        StoreStatus? status = null;
        try
        {
            await Eventually.Holds($"the store {store} has the expected status", Poll, Extended, cancellationToken);
            return status!;
        }
        catch (TimeoutException timeout)
        {
            throw new TimeoutException($"{timeout.Message} It has {status}", timeout);
        }

        async Task<bool> Poll()
        {
            try
            {
                var listed = await Admin.StoreListAsync(new StoreListRequest { Name = store }, cancellationToken: cancellationToken);
                status = listed.Stores.SingleOrDefault();
                if (status is not null && holds(status))
                {
                    return true;
                }
            }
            catch (RpcException exception) when (exception.StatusCode == StatusCode.Unavailable)
            {
                // The member is starting.
            }

            // Each poll asks all members.
            await Task.Delay(100, cancellationToken);
            return false;
        }
    }

    public void Dispose() => _owned.ForEach(static owned => owned.Dispose());

    private static bool IsSettled(StoreStatus status) =>
        status is { State: StoreStatus.Types.State.Ready } or { Condition.Reason: StoreCondition.Types.Reason.MissingReplicas };

    private int OffsetOf(Server server) => IndexOf(server) * PortsPerMember;

    private int IndexOf(Server server) => group.Servers.TakeWhile(other => other != server).Count();
}
