using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Http.Json;

namespace Granary.Integration.Tests.Kubernetes;

/// <summary>Kubernetes on a three-member cluster whose leader is killed.</summary>
[Needs(Need.Kubernetes)]
public sealed class FailoverTests : IntegrationTest
{
    private const int Kills = 2;
    private const int Writers = 4;
    private const string Path = "/api/v1/namespaces/default/configmaps";

    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    public async Task Nothing_that_was_created_is_lost_or_missed_by_a_watch_when_leaders_are_killed(ClusterEngine engine)
    {
        await using var silos = await MemberGroup.Start(Product.Granary, engine, 3, Cancellation);
        await using var kubernetes = await ControlPlane.Start(
            [$"--etcd-servers={string.Join(',', silos.Servers.Select(static silo => silo.Address))}"], Cancellation);
        await using var watch = await ObjectWatch.Start(kubernetes, Path, Cancellation);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var created = new ConcurrentQueue<string>();
        var longest = new TimeSpan[Writers];
        var writers = Enumerable.Range(0, Writers).Select(Write).ToList();
        for (var kill = 0; kill < Kills; kill++)
        {
            await MoreAreCreated();
            var leader = await silos.AwaitLeader(Generous, Cancellation);
            await leader.Kill(Cancellation);
            await MoreAreCreated();
            await leader.StartAgain(Cancellation);
        }

        await ending.CancelAsync();
        await Task.WhenAll(writers);
        TestContext.Current.TestOutputHelper!.WriteLine($"{created.Count} objects created over {Kills} SIGKILLs, none in longer than {longest.Max().TotalSeconds:F1} s");

        var there = (await kubernetes.Names(Path, pageSize: 500, Cancellation)).ToHashSet();
        Assert.Empty(created.Except(there));
        await Eventually.Holds(
            "the watch has told of all",
            () => Task.FromResult(there.IsSubsetOf(watch.Events.Select(static told => told.Name))),
            Generous,
            Cancellation);
        Assert.Equal(watch.Events.Distinct(), watch.Events);

        Task MoreAreCreated()
        {
            var before = created.Count;
            return Eventually.Holds("more are created", () => Task.FromResult(created.Count > before + 50), Generous, Cancellation);
        }

        // Creates objects sequentially, retrying each until it exists.
        async Task Write(int writer)
        {
            for (var number = 0; !ending.IsCancellationRequested; number++)
            {
                var name = $"{writer}-{number}";
                var start = Stopwatch.GetTimestamp();
                while (!await TryCreate(name))
                {
                    Cancellation.ThrowIfCancellationRequested();
                }

                created.Enqueue(name);
                longest[writer] = TimeSpan.FromTicks(Math.Max(longest[writer].Ticks, Stopwatch.GetElapsedTime(start).Ticks));
            }
        }

        async Task<bool> TryCreate(string name)
        {
            using var answer = await kubernetes.Http.PostAsJsonAsync(
                Path, new { apiVersion = "v1", kind = "ConfigMap", metadata = new { name } }, Cancellation);
            return answer.IsSuccessStatusCode || answer.StatusCode == HttpStatusCode.Conflict;
        }
    }
}
