using Google.Protobuf;
using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Load;
using Granary.Benchmarks.Providers;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Benchmarks.Training;

/// <summary>
/// Puts load on instrumented servers: first a single server, then a cluster on PostgreSQL. The compiler treats a branch that was never taken here as cold, so the load
/// covers what clients do, and not only what the comparison with etcd measures.
/// </summary>
internal static class TrainingRun
{
    private const int Clients = 50;
    private const int LeasesOfSingleServer = 2000;
    private const int LeasesOfFollower = 600;

    private static readonly TimeSpan EachLoad = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan CallTimeout = TimeSpan.FromMinutes(1);
    private static readonly KeySpace Keys = new(20_000, 16, 256, seed: 1);

    /// <summary>Returns one profile for each method, with the counts of all servers.</summary>
    /// <exception cref="InvalidOperationException">A call has failed, so the profile would describe error paths.</exception>
    public static async Task<List<MethodProfile>> Run(CancellationToken cancellationToken)
    {
        var profiles = await TrainSingleServer(cancellationToken);
        profiles.AddRange(await TrainLargeValues(cancellationToken));
        profiles.AddRange(await TrainProviders(cancellationToken));
        profiles.AddRange(await TrainCluster(cancellationToken));
        return [.. profiles.GroupBy(static profile => (profile.Name, profile.CodeBytes)).Select(MethodProfile.Merge)];
    }

    private static async Task<List<MethodProfile>> TrainSingleServer(CancellationToken cancellationToken)
    {
        using var ports = new TwoPorts();
        await using var server = InstrumentedServer.Create(ports.Flags);
        await server.StartAgain(cancellationToken);
        var (plain, secure) = (new Uri(ports.Plain), new Uri(ports.Secure));
        await Fill.Run(plain, Keys, cancellationToken);
        var load = new LoadOptions { Endpoints = [plain], Keys = Keys, Warmup = TimeSpan.Zero, Duration = EachLoad };
        foreach (var workload in Enum.GetValues<Workload>())
        {
            await Load("single server", load with { Workload = workload, Clients = workload is Workload.Page or Workload.List ? 4 : load.Clients }, cancellationToken);
        }

        await Load("single server", load with { Clients = 1, Connections = 1 }, cancellationToken);
        await Load("TLS", load with { Workload = Workload.Mixed, Endpoints = [secure], Credentials = ports.Trust }, cancellationToken);
        await Snapshot(secure, ports.Trust, cancellationToken);
        await Leases(secure, ports.Trust, LeasesOfSingleServer / 2, cancellationToken);
        await LeaseComparison.KeepAlives(plain, server.ProcessId, warmup: TimeSpan.Zero, EachLoad, cancellationToken);

        var user = ports.Trust with { Token = await EnableAuthentication(plain, cancellationToken) };
        foreach (var workload in (Workload[])[Workload.Mixed, Workload.Kubernetes])
        {
            await Load("TLS, user", load with { Workload = workload, Endpoints = [secure], Credentials = user }, cancellationToken);
        }

        await Leases(secure, user, LeasesOfSingleServer / 2, cancellationToken);
        return await InstrumentedServer.Stop(server, cancellationToken);
    }

    // Blob files, large responses and catch-up have code that small values do not reach.
    private static async Task<List<MethodProfile>> TrainLargeValues(CancellationToken cancellationToken)
    {
        using var ports = new TwoPorts();
        await using var server = InstrumentedServer.Create(ports.Flags);
        await server.StartAgain(cancellationToken);
        var plain = new Uri(ports.Plain);
        var objects = KeySpace.OfKubernetes(8000);
        await Fill.Run(plain, objects, cancellationToken);
        using var connection = new Connection(plain);
        var first = await CatchUpComparison.Revision(connection, cancellationToken) + 1;
        var load = new LoadOptions { Endpoints = [plain], Keys = objects, Warmup = TimeSpan.Zero, Duration = 3 * EachLoad };
        await Load("objects", load, cancellationToken);
        load = load with { Workload = Workload.ApiServer };
        await Load("objects", load, cancellationToken);
        await Load("objects, TLS", load with { Endpoints = [new Uri(ports.Secure)], Credentials = ports.Trust }, cancellationToken);
        var last = await CatchUpComparison.Revision(connection, cancellationToken);
        await CatchUpComparison.Watch(connection, first, last, cancellationToken);
        return await InstrumentedServer.Stop(server, cancellationToken);
    }

    // Only the Orleans providers send nested txns.
    private static async Task<List<MethodProfile>> TrainProviders(CancellationToken cancellationToken)
    {
        await using var server = InstrumentedServer.Create([]);
        await server.StartAgain(cancellationToken);
        await using (var silo = await ComparedSilo.Start("train", OrleansProviders.AddGranary, server))
        {
            var providers = new OrleansProviders(silo);
            var load = new ClientLoad(new CompareOptions { Rounds = 1, Warmup = TimeSpan.Zero, Duration = EachLoad, RestartKeys = 0 });
            foreach (var workload in OrleansProviders.AllWorkloads)
            {
                await providers.Measure(workload, load, cancellationToken);
            }
        }

        return await InstrumentedServer.Stop(server, cancellationToken);
    }

    private static async Task<List<MethodProfile>> TrainCluster(CancellationToken cancellationToken)
    {
        // Instrumented code is slow. The long election timeout keeps one member the leader under load.
        await using var group = new RaftGroup(Product.Granary, "--election-timeout=10000");
        var members = group.Prepare(3).Select(InstrumentedServer.Instrument).ToList();
        await group.StartAll(cancellationToken);
        var leader = await group.AwaitLeader(TimeSpan.FromMinutes(1), cancellationToken);
        members = [leader, .. members.Except([leader])];

        Uri[] all = [.. members.Select(static member => new Uri(member.Address))];
        var keys = new KeySpace(5000, 16, 256, seed: 1);
        await Fill.Run(all[0], keys, cancellationToken);
        var load = new LoadOptions { Endpoints = all, Keys = keys, Connections = 6, Warmup = TimeSpan.Zero, Duration = EachLoad };
        foreach (var workload in (Workload[])[Workload.Put, Workload.Range, Workload.Txn, Workload.Kubernetes])
        {
            await Load("cluster", load with { Workload = workload }, cancellationToken);
        }

        await Load("leader", load with { Endpoints = [all[0]], Clients = 1, Connections = 1 }, cancellationToken);
        await Leases(all[1], credentials: null, LeasesOfFollower, cancellationToken);
        var user = new Credentials(Token: await EnableAuthentication(all[0], cancellationToken));
        await Load("cluster, user", load with { Workload = Workload.Mixed, Credentials = user }, cancellationToken);

        List<MethodProfile> profiles = [];
        foreach (var member in members.AsEnumerable().Reverse())
        {
            profiles.AddRange(await InstrumentedServer.Stop(member, cancellationToken));
        }

        return profiles;
    }

    private static async Task Load(string scenario, LoadOptions load, CancellationToken cancellationToken)
    {
        var result = await LoadRun.Run(load, cancellationToken);
        Console.Error.WriteLine($"train: {scenario}: {load.Workload}, {load.Clients} in flight, {result.Requests} requests");
        if (result.FirstError is { } error)
        {
            throw new InvalidOperationException($"{load.Workload} has failed: {error}");
        }
    }

    /// <summary>Returns a simple token of a user who may read and write all keys. The user is not root, whose requests skip the permission checks.</summary>
    private static async Task<string> EnableAuthentication(Uri endpoint, CancellationToken cancellationToken)
    {
        const string Name = "trainer";
        using var connection = new Connection(endpoint);
        var (auth, options) = (connection.Auth, new CallOptions(cancellationToken: cancellationToken));
        var allKeys = new Permission { PermType = Permission.Types.Type.Readwrite, Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };
        await auth.RoleAddAsync(new AuthRoleAddRequest { Name = Name }, options);
        await auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest { Name = Name, Perm = allKeys }, options);
        foreach (var user in (string[])["root", Name])
        {
            await auth.UserAddAsync(new AuthUserAddRequest { Name = user, Password = user }, options);
            await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = user, Role = user }, options);
        }

        await auth.AuthEnableAsync(new AuthEnableRequest(), options);
        return (await auth.AuthenticateAsync(new AuthenticateRequest { Name = Name, Password = Name }, options)).Token;
    }

    private static async Task Snapshot(Uri endpoint, Credentials credentials, CancellationToken cancellationToken)
    {
        using var connection = new Connection(endpoint, credentials);
        using var snapshot = connection.Maintenance.Snapshot(new SnapshotRequest(), cancellationToken: cancellationToken);
        while (await snapshot.ResponseStream.MoveNext(cancellationToken))
        {
        }
    }

    private static async Task Leases(Uri endpoint, Credentials? credentials, int count, CancellationToken cancellationToken)
    {
        using var connection = new Connection(endpoint, credentials);
        await ManyClients.ForEach(Clients, count, (_, number) => UseLease(connection, number, cancellationToken), cancellationToken);
        Console.Error.WriteLine($"train: {count} leases, with deletions and deadlines");
    }

    /// <summary>Takes a leased key from grant to revocation. Each call has a deadline, as with etcd's own clients.</summary>
    private static async Task UseLease(Connection connection, int number, CancellationToken cancellationToken)
    {
        var options = new CallOptions(deadline: DateTime.UtcNow + CallTimeout, cancellationToken: cancellationToken);
        var key = Keys.Key(number);
        var lease = (await connection.Lease.LeaseGrantAsync(new LeaseGrantRequest { TTL = (long)CallTimeout.TotalSeconds }, options)).ID;
        var put = await connection.Kv.PutAsync(new PutRequest { Key = key, Value = Keys.Value(number), Lease = lease, PrevKv = true }, options);
        using (var keepAlive = connection.Lease.LeaseKeepAlive(options))
        {
            await keepAlive.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = lease }, cancellationToken);
            await keepAlive.RequestStream.CompleteAsync();
            while (await keepAlive.ResponseStream.MoveNext(cancellationToken))
            {
            }
        }

        await connection.Kv.RangeAsync(new RangeRequest { Key = key, Revision = put.Header.Revision - 1 }, options);
        if (number % 2 == 0)
        {
            await connection.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = key }, options);
        }

        await connection.Lease.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease }, options);
    }
}
