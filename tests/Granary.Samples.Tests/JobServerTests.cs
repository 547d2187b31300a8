using System.Text.Json.Nodes;

namespace Granary.Samples.Tests;

[Trait(Tier.Name, Tier.Full)]
public sealed class JobServerTests : SampleTest
{
    [Fact]
    public async Task Each_job_is_done_once_however_often_the_server_is_killed()
    {
        const int Jobs = 60;
        const int Kills = 3;
        var directory = Directory.CreateTempSubdirectory("granary-jobs-").FullName;
        var address = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        string[] arguments = [$"--Granary:DataDir={directory}", $"--Granary:ListenClientUrls={address}"];
        var sample = Sample.Run("JobServer", address, arguments);
        try
        {
            await using var client = new GranaryClient(address);
            await Eventually.Holds("the subscription has started", () => IsSubscribed(client), Extended, Cancellation);

            // Another writer is active when the server is killed.
            var killed = 0;
            var others = Task.Run(async () =>
            {
                var taken = 0;
                for (; Volatile.Read(ref killed) < Kills; taken++)
                {
                    await Takes(client, $"other-{taken}");
                    await Does(client, $"other-{taken}");
                }

                return taken;
            });
            for (var i = 0; i < Jobs; i++)
            {
                await Takes(client, $"{i}");
                if (i % 20 == 10)
                {
                    await sample.Kill(Cancellation);
                    await sample.DisposeAsync();
                    sample = Sample.Run("JobServer", address, arguments);
                    Interlocked.Increment(ref killed);
                }
            }

            var all = Jobs + await others;

            RangeResult? done = null;
            await Eventually.Holds(
                "all are done",
                async () =>
                    (done = await client.RangeAsync(KeyRange.Prefix("done/"), cancellationToken: Cancellation)).KeyValues.Count == all,
                Extended,
                Cancellation);
            Assert.All(done!.KeyValues, pair => Assert.Equal((1, $"HELLO {pair.Key.ToString()[5..].ToUpperInvariant()}"), (pair.Version, pair.Value.ToString())));
            Assert.Empty((await client.RangeAsync(KeyRange.Prefix("jobs/"), cancellationToken: Cancellation)).KeyValues);
            await sample.Stop(Cancellation);
        }
        finally
        {
            await sample.DisposeAsync();
            Directory.Delete(directory, recursive: true);
        }
    }

    [Theory]
    [InlineData(ClusterEngine.Postgres)]
    [InlineData(ClusterEngine.Raft)]
    public async Task In_a_cluster_another_member_does_the_jobs_of_one_that_was_killed(ClusterEngine engine)
    {
        await using var database = engine == ClusterEngine.Postgres ? await PostgresServer.Start(Cancellation) : null;
        var directory = Directory.CreateTempSubdirectory("granary-jobs-").FullName;
        var addresses = Enumerable.Range(0, 3).Select(_ => $"http://127.0.0.1:{LoopbackPorts.Take()}").ToList();
        var peers = addresses.ToDictionary(static address => address, static _ => $"http://127.0.0.1:{LoopbackPorts.Take()}");
        var members = string.Join(',', peers.Select(static peer => $"{new Uri(peer.Key).Port}={peer.Value}"));
        var samples = addresses.ConvertAll(address => Sample.Run(
            "JobServer",
            address,
            $"--Granary:Engine={engine}",
            database is null ? $"--Granary:InitialCluster={members}" : $"--Granary:Postgres={database.ConnectionString()}",
            $"--Granary:Name={new Uri(address).Port}",
            $"--Granary:DataDir={Path.Combine(directory, $"{new Uri(address).Port}")}",
            $"--Granary:ListenClientUrls={address}",
            $"--Granary:ListenPeerUrls={peers[address]}"));
        try
        {
            var options = new GranaryClientOptions();
            addresses.ForEach(options.Endpoints.Add);
            await using var client = new GranaryClient(options);
            await Eventually.Holds("the subscription has started", () => IsSubscribed(client), Extended, Cancellation);
            for (var i = 0; i < 30; i++)
            {
                await Takes(client, $"{i}");
                await Does(client, $"{i}");
                if (i == 10 || (i == 20 && engine == ClusterEngine.Postgres))
                {
                    // Any member will do: it may be the leader, run the grain that delivers changes, or neither. Raft needs two survivors.
                    await samples[i / 10].Kill(Cancellation);
                }
            }

            await samples[0].Stop(Cancellation);
        }
        finally
        {
            foreach (var sample in samples)
            {
                await sample.DisposeAsync();
            }

            Directory.Delete(directory, recursive: true);
        }
    }

    [Fact]
    public async Task The_launch_profile_opens_a_client_port()
    {
        var file = Path.Combine(Repository.Root, "samples", "JobServer", "Properties", "launchSettings.json");
        var variables = JsonNode.Parse(await File.ReadAllTextAsync(file, Cancellation))!["profiles"]![0]!["environmentVariables"]!;

        // In memory, the store takes a free port instead of 2379.
        await using var sample = Sample.Run(
            "JobServer", "http://localhost", "--Granary:Engine=memory", $"--environment={variables["DOTNET_ENVIRONMENT"]}");

        await Eventually.Holds(
            "the log names the client URL",
            () => Task.FromResult(sample.Lines.Any(static line => line.Contains("serving client requests", StringComparison.Ordinal))),
            Extended,
            Cancellation);
    }

    [Fact]
    public async Task An_Orleans_client_submits_a_job_and_watches_for_its_result()
    {
        var address = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        await using var server = Sample.Run("JobServer", address, "--Granary:Engine=memory", $"--Granary:ListenClientUrls={address}");
        await using var client = new GranaryClient(address);
        await Eventually.Holds("the subscription has started", () => IsSubscribed(client), Extended, Cancellation);
        await Takes(client, "first");
        await Does(client, "first");

        await using var sample = Sample.Run("OrleansClient", address, "--granary", address, "--text", "good morning");
        await Eventually.Holds(
            "the client has printed the result",
            () => Task.FromResult(sample.Lines.Contains("Result: GOOD MORNING")),
            Extended,
            Cancellation);
        await server.Stop(Cancellation);
    }

    // Whether the subscription has stored its start.
    private static Task<bool> IsSubscribed(GranaryClient client) => IsAnswered(async () =>
    {
        var noted = await client.RangeAsync(KeyRange.Prefix("orleans/"), new RangeOptions { KeysOnly = true }, Cancellation);
        return noted.KeyValues.Any(static pair => pair.Key.ToString().Contains("/streams/implicit/", StringComparison.Ordinal));
    });

    private static Task Does(GranaryClient client, string job) => Eventually.Holds(
        $"job {job} is done",
        () => IsAnswered(async () => await client.GetAsync("done/" + job, Cancellation) is not null),
        Extended,
        Cancellation);

    // A job whose response was lost may already be stored, or even processed.
    private static Task Takes(GranaryClient client, string job) => Eventually.Holds(
        $"job {job} is taken",
        () => IsAnswered(async () =>
        {
            await client.Txn()
                .If(When.IsMissing("jobs/" + job), When.IsMissing("done/" + job))
                .Then(Op.Put("jobs/" + job, "hello " + job))
                .CommitAsync(Cancellation);
            return true;
        }),
        Extended,
        Cancellation);

    // A killed server does not respond, so the call is retried.
    private static async Task<bool> IsAnswered(Func<Task<bool>> ask)
    {
        try
        {
            return await ask();
        }
        catch (GranaryException)
        {
            return false;
        }
    }
}
