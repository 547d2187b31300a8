using System.Diagnostics;
using System.Globalization;
using Google.Protobuf;
using Granary.Benchmarks.Reports;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Benchmarks.Comparisons;

/// <summary>
/// Repeatedly kills or stops the leader of a three-member etcd cluster and of a three-member Granary cluster, and reports how long clients that know
/// all three endpoints wait. Both use the default election timeout of one second.
/// </summary>
internal sealed class FailoverComparison(int kills, ClusterEngine engine, bool isOrderly, Report report)
{
    private const int Size = 3;
    private const int Clients = 4;

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan CallDeadline = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan Settling = TimeSpan.FromSeconds(6);
    private static readonly TimeSpan Breath = TimeSpan.FromMilliseconds(10);

    public async Task Run(CancellationToken cancellationToken)
    {
        var etcd = await Measure(Product.Etcd, cancellationToken);
        Console.Error.WriteLine($"etcd: {Told(etcd)}");
        var granary = await Measure(Product.Granary, cancellationToken);
        Console.Error.WriteLine($"Granary: {Told(granary)}");
        var table = report.Table($"Silence when the leader {(isOrderly ? "shuts down" : "is killed")}, {kills} times, as each of {Clients} clients sees it");
        table.Row("median, ms", "F0", Better.Less, Median.Of(etcd, static silence => silence), Median.Of(granary, static silence => silence), isPrincipal: true);
        table.Row("maximum, ms", "F0", Better.Less, etcd.Max(), granary.Max(), isPrincipal: true);
    }

    private async Task<List<double>> Measure(Product product, CancellationToken cancellationToken)
    {
        await using var group = await MemberGroup.Start(product, engine, Size, cancellationToken);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var clients = Enumerable.Range(0, Clients).Select(number => new Client(group.Servers, number)).ToList();
        var working = Task.WhenAll(clients.Select(client => client.Run(ending.Token)));
        var silences = new List<double>();
        for (var kill = 0; kill < kills; kill++)
        {
            Server? leader = null;
            await Eventually.Holds("there is a leader", async () => (leader = await group.Leader(cancellationToken)) is not null, Deadline, cancellationToken);
            var before = clients.ConvertAll(static client => client.Answered);
            await Eventually.Holds(
                "all are served", () => Task.FromResult(clients.Zip(before).All(static pair => pair.First.Answered > pair.Second + 100)), Deadline, cancellationToken);

            // Lets the restarted member settle: real leaders do not fail in quick succession.
            await Task.Delay(Settling, cancellationToken);
            clients.ForEach(static client => client.TakeLongestSilence());
            await (isOrderly ? leader!.Stop(cancellationToken) : leader!.Kill(cancellationToken));
            before = clients.ConvertAll(static client => client.Answered);
            await Eventually.Holds(
                "all are served again", () => Task.FromResult(clients.Zip(before).All(static pair => pair.First.Answered > pair.Second + 10)), Deadline, cancellationToken);
            silences.AddRange(clients.Select(static client => client.TakeLongestSilence().TotalMilliseconds));
            await leader.StartAgain(cancellationToken);
        }

        await ending.CancelAsync();
        await working;
        return silences;
    }

    private static string Told(List<double> silences) =>
        string.Join(' ', silences.Order().Select(static silence => silence.ToString("F0", CultureInfo.InvariantCulture)));

    /// <summary>Sends sequential puts to the server that responded last, and moves to the next one on failure.</summary>
    private sealed class Client(IReadOnlyList<Server> servers, int number)
    {
        private int _answered;
        private long _longest;

        public int Answered => Volatile.Read(ref _answered);

        /// <summary>The longest gap between two responses since the previous call.</summary>
        public TimeSpan TakeLongestSilence() => TimeSpan.FromTicks(Interlocked.Exchange(ref _longest, 0));

        public async Task Run(CancellationToken ending)
        {
            using var server = new RovingChannel(servers, number);
            var last = Stopwatch.GetTimestamp();
            var request = new PutRequest { Key = ByteString.CopyFromUtf8($"client-{number}") };
            while (!ending.IsCancellationRequested)
            {
                try
                {
                    await new KV.KVClient(server.Channel).PutAsync(request, deadline: DateTime.UtcNow + CallDeadline, cancellationToken: CancellationToken.None);
                    var silence = Stopwatch.GetElapsedTime(last).Ticks;
                    last = Stopwatch.GetTimestamp();
                    if (silence > Interlocked.Read(ref _longest))
                    {
                        Interlocked.Exchange(ref _longest, silence);
                    }

                    Interlocked.Increment(ref _answered);
                }
                catch (RpcException)
                {
                    server.MoveOn();
                    await Task.Delay(Breath, CancellationToken.None);
                }
            }
        }
    }
}
