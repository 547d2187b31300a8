using System.Diagnostics;
using Google.Protobuf;
using Granary.Benchmarks.Load;
using Granary.Benchmarks.Reports;
using Granary.Protos;
using Granary.Protos.Admin;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Benchmarks.Comparisons;

/// <summary>Measures how well one tenant's puts are isolated from another's expensive txns or flood of requests, and what ranges cost.</summary>
internal sealed class TenantComparison(TimeSpan duration, Report report)
{
    private const int PutsPerSecond = 200;
    private const string OneRange = "--auto-range-splits=false";

    // Long enough for an automatic split.
    private static readonly TimeSpan Settling = TimeSpan.FromSeconds(7);
    private static readonly TimeSpan Warmup = TimeSpan.FromSeconds(2);
    private static readonly ByteString Value = ByteString.CopyFrom(new byte[256]);

    public async Task Run(CancellationToken cancellationToken)
    {
        var (etcd, one, split) = (await BesideTxns(Product.Etcd, [], cancellationToken), await BesideTxns(Product.Granary, [OneRange], cancellationToken),
            await BesideTxns(Product.Granary, [], cancellationToken));
        var table = report.Table($"p99 of {PutsPerSecond} puts per second while 8 clients send txns of 100 range compares to another prefix");
        table.Row("idle, ms", "F2", Better.Less, etcd.Idle, split.Idle);
        table.Row("with one range, ms", "F2", Better.Less, etcd.Loaded, one.Loaded);
        table.Row("with automatic splits, ms", "F2", Better.Less, etcd.Loaded, split.Loaded, isPrincipal: true);
        table.Targets.Add(new Target("puts during expensive txns", "p99 over idle", Better.Less, 3, split.Loaded / split.Idle));

        var flood = await BesideFlood(cancellationToken);
        table = report.Table("p99 of the same puts while another user has 100 puts in flight, limited to 100 per second", "idle", "flooded");
        table.Row("ms", "F2", Better.Less, flood.Idle, flood.Loaded);
        table.Targets.Add(new Target("puts during a limited flood", "p99 over idle", Better.Less, 2, flood.Loaded / flood.Idle));

        var (local, across) = (await TxnRate([OneRange], cancellationToken), await TxnRate(["--initial-range-splits=1,2,3,4,5,6,7"], cancellationToken));
        table = report.Table("Txns of 8 puts, 100 clients", "one range", "eight ranges");
        table.Row("per second", "N0", Better.More, local, across);
        table.Targets.Add(new Target("txn across ranges", "cost over a local one", Better.Less, 2, local / across));

        var (few, many) = (await Idle(1, cancellationToken), await Idle(1000, cancellationToken));
        table = report.Table("An idle server", "one range", "1,000 ranges");
        table.Row("restart, s", "F2", Better.Less, few.Seconds, many.Seconds);
        table.Row("RSS, MB", "F0", Better.Less, few.Megabytes, many.Megabytes);
    }

    private static RequestOp Put(string key) => new() { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = Value } };

    /// <summary>Runs clients in closed loops during a measurement, and returns its result with their requests per second.</summary>
    private static async Task<(T Result, double Rate)> During<T>(Server server, int clients, string? token, Func<KV.KVClient, Task> request, Func<Task<T>> measure)
    {
        var connections = Connection.Open(new Uri(server.Address), Math.Max(1, clients / 10), token is null ? null : new Credentials(Token: token));
        using var done = new CancellationTokenSource();
        var (count, start) = (0L, Stopwatch.GetTimestamp());
        var running = Task.WhenAll(Enumerable.Range(0, clients).Select(async client =>
        {
            while (!done.IsCancellationRequested)
            {
                await request(connections[client % connections.Length].Kv);
                Interlocked.Increment(ref count);
            }
        }));
        var result = (await measure(), Interlocked.Read(ref count) / Stopwatch.GetElapsedTime(start).TotalSeconds);
        await done.CancelAsync();
        await running;
        Array.ForEach(connections, static connection => connection.Dispose());
        return result;
    }

    private static async Task<(double Seconds, double Megabytes)> Idle(int ranges, CancellationToken cancellationToken)
    {
        await using var server = await Server.Start(Product.Granary, cancellationToken);
        for (var i = 1; i < ranges; i++)
        {
            await new KeyspaceAdmin.KeyspaceAdminClient(server.Channel)
                .RangeSplitAsync(new RangeSplitRequest { Key = ByteString.CopyFromUtf8($"/tenant/{i:D4}/") }, cancellationToken: cancellationToken);
        }

        await server.Stop(cancellationToken);
        var start = Stopwatch.GetTimestamp();
        await server.StartAgain(cancellationToken);
        return (Stopwatch.GetElapsedTime(start).TotalSeconds, await ProcessSample.SettledRssBytes(server.ProcessId, cancellationToken) / 1e6);
    }

    private async Task<double> P99(Server server, TimeSpan warmup, string? token, CancellationToken cancellationToken)
    {
        await PacedPuts.Run(new Uri(server.Address), PutsPerSecond, warmup, cancellationToken, token);
        return (await PacedPuts.Run(new Uri(server.Address), PutsPerSecond, duration, cancellationToken, token)).P99;
    }

    private async Task<(double Idle, double Loaded)> BesideTxns(Product product, string[] flags, CancellationToken cancellationToken)
    {
        await using var server = await Server.Start(product, cancellationToken, flags);
        await new KV.KVClient(server.Channel).TxnAsync(
            new TxnRequest { Success = { Enumerable.Range(0, 100).Select(static i => Put($"heavy/data/{i}")) } }, cancellationToken: cancellationToken);
        var compare = new Compare
        {
            Key = ByteString.CopyFromUtf8("heavy/data/"),
            RangeEnd = ByteString.CopyFromUtf8("heavy/data0"),
            Target = Compare.Types.CompareTarget.Version,
            Result = Compare.Types.CompareResult.Greater,
            Version = 0,
        };
        var expensive = new TxnRequest { Compare = { Enumerable.Repeat(compare, 100) }, Success = { Put("heavy/result") } };
        var idle = await P99(server, Warmup, null, cancellationToken);
        var (loaded, _) = await During(
            server, 8, null, kv => kv.TxnAsync(expensive, cancellationToken: cancellationToken).ResponseAsync, () => P99(server, Settling, null, cancellationToken));
        return (idle, loaded);
    }

    private async Task<(double Idle, double Loaded)> BesideFlood(CancellationToken cancellationToken)
    {
        await using var server = await Server.Start(Product.Granary, cancellationToken);
        foreach (var command in (string[])["user add root:root", "user add flood:flood", "user grant-role root root", "user grant-role flood root", "auth enable"])
        {
            await Tool.Etcdctl(server, cancellationToken, command.Split(' '));
        }

        var (root, flooder) = (await Token("root"), await Token("flood"));
        await new KeyspaceAdmin.KeyspaceAdminClient(server.Channel).LimitSetAsync(
            new LimitSetRequest { Limit = new Limit { User = "flood", MaxRequestsPerSecond = 100 } }, new Metadata { { "token", root } }, cancellationToken: cancellationToken);
        var idle = await P99(server, Warmup, root, cancellationToken);
        var (loaded, _) = await During(server, 100, flooder, Flood, () => P99(server, Warmup, root, cancellationToken));
        return (idle, loaded);

        async Task<string> Token(string name) =>
            (await new Auth.AuthClient(server.Channel).AuthenticateAsync(new AuthenticateRequest { Name = name, Password = name }, cancellationToken: cancellationToken)).Token;

        async Task Flood(KV.KVClient kv)
        {
            try
            {
                await kv.PutAsync(Put("flood").RequestPut, cancellationToken: cancellationToken);
            }
            catch (RpcException exception) when (exception.Status.Detail == "etcdserver: too many requests")
            {
                // The flooder retries immediately.
            }
        }
    }

    private async Task<double> TxnRate(string[] flags, CancellationToken cancellationToken)
    {
        await using var server = await Server.Start(Product.Granary, cancellationToken, flags);
        await For(Warmup);
        return await For(duration);

        async Task<double> For(TimeSpan time) => (await During(server, 100, null, Txn, async () =>
        {
            await Task.Delay(time, cancellationToken);
            return true;
        })).Rate;

        Task Txn(KV.KVClient kv) => kv.TxnAsync(
            new TxnRequest { Success = { Enumerable.Range(0, 8).Select(static i => Put($"{i}/{Random.Shared.Next(10_000)}")) } }, cancellationToken: cancellationToken).ResponseAsync;
    }
}
