using System.Globalization;
using Granary.Protos;
using Grpc.Core;

namespace Granary.TestSupport;

/// <summary>A cluster of etcd or Granary processes that is formed by etcd's flags and member calls.</summary>
/// <param name="product">The members' program.</param>
/// <param name="flags">Flags of all members.</param>
public sealed class RaftGroup(Product product, params string[] flags) : MemberGroup
{
    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = Extended };

    /// <summary>Returns the metadata for a root user's calls to a member; null while authentication is off.</summary>
    public Func<Server, Task<Metadata>>? LogIn { get; set; }

    public string InitialCluster => string.Join(',', Servers.Select(server => $"{server.MemberName}={PeerUrlOf(server)}"));

    public static async Task<RaftGroup> Start(Product product, int size, CancellationToken cancellationToken, params string[] flags)
    {
        var group = new RaftGroup(product, flags);
        try
        {
            await group.Found(size, cancellationToken);
            return group;
        }
        catch
        {
            await group.DisposeAsync();
            throw;
        }
    }

    /// <summary>Creates the founding members without starting them.</summary>
    public IReadOnlyList<Server> Prepare(int size)
    {
        var founders = Enumerable.Range(0, size).Select(_ => NewMember(product, flags)).ToList();
        founders.ForEach(founder => founder.Flags.Add($"--initial-cluster={InitialCluster}"));
        return founders;
    }

    public Task Found(int size, CancellationToken cancellationToken)
    {
        Prepare(size);
        return StartAll(cancellationToken);
    }

    /// <summary>Starts the stopped members concurrently, because none is ready without a quorum.</summary>
    public Task StartAll(CancellationToken cancellationToken) => Task.WhenAll(Servers.Where(static server => !server.IsRunning).ToList().Select(server => server.StartAgain(cancellationToken)));

    /// <summary>Creates a member that will join the cluster, without adding or starting it.</summary>
    public Server PrepareJoiner()
    {
        var server = NewMember(product, flags);
        SetToJoin(server);
        return server;
    }

    /// <summary>Gives every member a new peer URL for its next start, in its flags only, and returns those URLs.</summary>
    public Dictionary<Server, string> ChangePeerUrls(string scheme)
    {
        var urls = Servers.ToDictionary(static server => server, _ => $"{scheme}://127.0.0.1:{LoopbackPorts.Take()}");
        var list = string.Join(',', urls.Select(static member => $"{member.Key.MemberName}={member.Value}"));
        foreach (var (server, url) in urls)
        {
            server.Flags.Add($"--listen-peer-urls={url}");
            server.Flags.Add($"--initial-advertise-peer-urls={url}");
            server.Flags.Add($"--initial-cluster={list}");
            server.Flags.Add($"--peer-auto-tls={scheme == "https"}");
        }

        return urls;
    }

    /// <summary>Creates a read replica without starting it.</summary>
    public Server PrepareReadReplica() => NewMember(product, [.. flags, "--read-replica", $"--initial-cluster={InitialCluster}"]);

    public override async Task<Server> Grow(CancellationToken cancellationToken)
    {
        var server = PrepareJoiner();
        await Readmit(server, cancellationToken);
        return server;
    }

    public override async Task<Server?> Leader(CancellationToken cancellationToken)
    {
        var running = Servers.Where(static server => server.IsRunning).ToList();

        // The first leader ends the wait, because a paused member does not respond.
        await foreach (var response in Task.WhenEach(running.Select(async server => await Metric(server, "etcd_server_is_leader", cancellationToken) == 1 ? server : null)))
        {
            if (await response is { } leader)
            {
                return leader;
            }
        }

        return null;
    }

    /// <summary>Returns the first value of a metric, which needs no user; null if the member does not respond or lacks it.</summary>
    public static Task<double?> Metric(Server server, string name, CancellationToken cancellationToken) =>
        Metric(server.Address, name, cancellationToken);

    /// <inheritdoc cref="Metric(Server, string, CancellationToken)"/>
    public static async Task<double?> Metric(string address, string name, CancellationToken cancellationToken) =>
        (await Metrics(address, [name], cancellationToken))[0];

    /// <summary>The same for several metrics, with one request.</summary>
    public static async Task<double?[]> Metrics(string address, string[] names, CancellationToken cancellationToken)
    {
        try
        {
            var lines = (await Http.GetStringAsync($"{address}/metrics", cancellationToken)).Split('\n');
            return Array.ConvertAll(names, name => ValueOf(Array.Find(lines, line => line.Split(' ', '{')[0] == name)));
        }
        catch (Exception exception) when (exception is HttpRequestException or OperationCanceledException
            && !cancellationToken.IsCancellationRequested)
        {
            return new double?[names.Length];
        }

        static double? ValueOf(string? line) =>
            line is null ? null : double.Parse(line[(line.LastIndexOf('}') + 1)..].Split(' ')[1], CultureInfo.InvariantCulture);
    }

    public override Task Mend(CancellationToken cancellationToken) => Task.WhenAll(Servers.Where(static server => !server.IsRunning).ToList().Select(async server =>
    {
        await server.Kill(cancellationToken);
        try
        {
            await server.StartAgain(cancellationToken);
        }
        catch (InvalidOperationException) when (server.Log.TrimEnd().Split('\n')[^1].Contains("etcdctl member add", StringComparison.Ordinal))
        {
            await Readmit(server, cancellationToken);
        }
    }));

    /// <summary>Takes the way back that a refused member names: it removes any member with its URL, adds one, and starts it with an empty data directory.</summary>
    public async Task Readmit(Server server, CancellationToken cancellationToken)
    {
        await Eventually.Holds("the member is added", () => TryAdd(server, cancellationToken), Extended, cancellationToken);
        if (Directory.Exists(server.DataDirectory))
        {
            Directory.Delete(server.DataDirectory, recursive: true);
        }

        SetToJoin(server);
        await server.StartAgain(cancellationToken);
    }

    private void SetToJoin(Server server)
    {
        server.Flags.Add($"--initial-cluster={InitialCluster}");
        server.Flags.Add("--initial-cluster-state=existing");
    }

    // Returns true once the cluster has a member with the server's URL that has not started.
    private async Task<bool> TryAdd(Server server, CancellationToken cancellationToken)
    {
        var url = PeerUrlOf(server);
        var other = await AwaitLeader(Extended, cancellationToken);
        try
        {
            var options = new CallOptions(LogIn is null ? null : await LogIn(other), DateTime.UtcNow + Extended, cancellationToken);
            var cluster = new Cluster.ClusterClient(other.Channel);
            var known = (await cluster.MemberListAsync(new MemberListRequest { Linearizable = true }, options)).Members.SingleOrDefault(member => member.PeerURLs.Contains(url));
            if (known is { Name.Length: > 0 })
            {
                await cluster.MemberRemoveAsync(new MemberRemoveRequest { ID = known.ID }, options);
                return false;
            }

            _ = known ?? (await cluster.MemberAddAsync(new MemberAddRequest { PeerURLs = { url } }, options)).Member;
            return true;
        }
        catch (RpcException exception) when (exception.StatusCode is StatusCode.Unavailable or StatusCode.Unauthenticated or StatusCode.DeadlineExceeded)
        {
            return false;
        }
    }
}
