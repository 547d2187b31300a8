using Granary.Benchmarks.Load;
using Granary.Protos;
using Granary.Testing;
using Grpc.Core;

namespace Granary.Benchmarks.Training;

/// <summary>
/// Loads a server whose runtime counts in every method. The compiler takes a branch that was never taken here for a rare one. So this does what clients do,
/// and not only what the comparison with etcd measures.
/// </summary>
internal static class TrainingRun
{
    private const int Clients = 50;
    private const int Lives = 2000;

    private static readonly TimeSpan EachLoad = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan CallTimeout = TimeSpan.FromMinutes(1);
    private static readonly KeySpace Keys = new(20_000, 16, 256, seed: 1);

    // No code that was compiled before, and no method leaves its first form, which is the one that counts.
    private static readonly (string Name, string Value)[] Counting =
        [("ReadyToRun", "0"), ("TieredPGO", "1"), ("TieredPGO_InstrumentOnlyHotCode", "0"), ("TC_CallCounting", "0"), ("TC_OnStackReplacement", "0"), ("WritePGOData", "1")];

    /// <summary>Returns what was counted, when the server has ended.</summary>
    /// <exception cref="InvalidOperationException">A call has failed: the profile would be of errors.</exception>
    public static async Task<List<MethodProfile>> Run(CancellationToken cancellationToken)
    {
        using var ports = new TwoPorts();
        await using var server = Server.NotStarted(Product.Granary, ports.Flags);
        var counts = Path.Combine(server.Home, "counts");
        server.IsOnRuntime = true;
        server.Variables["DOTNET_PGODataPath"] = counts;
        foreach (var (name, value) in Counting)
        {
            server.Variables[$"DOTNET_{name}"] = value;
        }

        await server.StartAgain(cancellationToken);
        await Load(new Uri(ports.Plain), new Uri(ports.Secure), ports.Trust, cancellationToken);
        await server.Stop(cancellationToken);
        return MethodProfile.Read(await File.ReadAllTextAsync(counts, cancellationToken));
    }

    private static async Task Load(Uri plain, Uri secure, Credentials trust, CancellationToken cancellationToken)
    {
        await Fill.Run(plain, Keys, cancellationToken);
        var load = new LoadOptions { Endpoints = [plain], Keys = Keys, Warmup = TimeSpan.Zero, Duration = EachLoad };
        LoadOptions[] loads =
        [
            .. Enum.GetValues<Workload>().Select(workload => load with { Workload = workload, Clients = workload is Workload.Page or Workload.List ? 4 : load.Clients }),
            load with { Clients = 1, Connections = 1 },
            load with { Workload = Workload.Mixed, Endpoints = [secure], Credentials = trust },
        ];
        foreach (var one in loads)
        {
            await Console.Error.WriteLineAsync($"train: {one.Workload}, {one.Clients} in flight, {one.Endpoints[0].Scheme}");
            if ((await LoadRun.Run(one, cancellationToken)).FirstError is { } error)
            {
                throw new InvalidOperationException($"{one.Workload} has failed: {error}");
            }
        }

        await Console.Error.WriteLineAsync("train: leases, deletions, deadlines, a snapshot");
        using var connection = new Connection(secure, trust);
        await ManyClients.ForEach(Clients, Lives, (_, number) => Life(connection, number, cancellationToken), cancellationToken);
        using var snapshot = connection.Maintenance.Snapshot(new SnapshotRequest(), cancellationToken: cancellationToken);
        while (await snapshot.ResponseStream.MoveNext(cancellationToken))
        {
        }
    }

    /// <summary>The life of a leased key. Each call has a deadline, as those of etcd's own clients have.</summary>
    private static async Task Life(Connection connection, int number, CancellationToken cancellationToken)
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
