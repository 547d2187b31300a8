using System.Net.Http.Json;

namespace Granary.Samples.Tests;

[Trait(Tier.Name, Tier.Full)]
public sealed class OrleansClusterTests : SampleTest
{
    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Counters_go_on_at_another_silo_when_theirs_is_killed(Product product)
    {
        await using var server = await Server.Start(product, Stop);
        await using var first = Start(server);
        await first.Get("started", Stop);
        await using var second = Start(server);
        await second.Get("started", Stop);

        // Finds a name whose counter the first silo hosts. That silo has hosted "started" since before the second one joined.
        var (name, before) = ("", new Reading(0, ""));
        var silo = (await Read(first, "started")).Silo;
        for (var number = 0; before.Silo != silo; number++)
        {
            name = $"counter-{number}";
            before = await Post(second, name);
        }

        using (var begun = await second.Http.PostAsync(new Uri($"{name}/every/1", UriKind.Relative), null, Stop))
        {
            begun.EnsureSuccessStatusCode();
        }

        await Eventually.Holds("it counts by itself", async () => (await Read(second, name)).Count > before.Count, Extended, Stop);
        var last = await Read(second, name);
        await first.Kill(Stop);

        // Calls to the grain fail until its silo is declared dead.
        var after = last;
        await Eventually.Holds(
            "it counts by itself at the other one",
            async () =>
            {
                try
                {
                    after = await Read(second, name);
                    return after.Silo != silo && after.Count > last.Count;
                }
                catch (HttpRequestException)
                {
                    return false;
                }
            },
            Extended,
            Stop);
        Assert.True((await Post(second, name)).Count > after.Count);
        await second.Stop(Stop);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task What_two_writers_put_is_counted_once_though_each_silo_is_killed(Product product)
    {
        await using var server = await Server.Start(product, Stop);
        await using var client = new GranaryClient(server.Address);
        await using var first = Start(server);
        await first.Get("numbers", Stop);
        await using var second = Start(server);
        await second.Get("numbers", Stop);
        await Eventually.Holds(
            "keys are followed",
            async () => (await client.RangeAsync(KeyRange.Prefix("orleans/samples/subscriptions/"), cancellationToken: Stop)).Count == 1,
            Extended,
            Stop);
        using var writing = new CancellationTokenSource();
        Task<int>[] writers = [Write("a"), Write("b")];

        // Killing both also kills the silo that hosted the counter, and the one that delivered its changes.
        await CountsOn(second);
        await first.Kill(Stop);
        await CountsOn(second);
        await using var third = Start(server);
        await CountsOn(third);
        await second.Kill(Stop);
        await CountsOn(third);
        await writing.CancelAsync();
        var sum = (await Task.WhenAll(writers)).Sum();
        await Eventually.Holds("all is counted", async () => (await Read(third, "numbers")).Count >= sum, Extended, Stop);
        Assert.Equal(sum, (await Read(third, "numbers")).Count);
        await third.Stop(Stop);

        async Task<int> Write(string writer)
        {
            // No faster than changes are delivered to grains.
            using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
            var written = 0;
            for (var number = 1; !writing.IsCancellationRequested; number++)
            {
                await client.PutAsync($"add/numbers/{writer}", $"{number}", cancellationToken: Stop);
                written += number;
                await pace.WaitForNextTickAsync(Stop);
            }

            return written;
        }

        // Calls to a silo's grains fail until it is declared dead.
        static async Task CountsOn(Sample at)
        {
            int? before = null;
            await Eventually.Holds(
                "it counts on",
                async () =>
                {
                    try
                    {
                        var now = (await Read(at, "numbers")).Count;
                        before ??= now;
                        return now > before;
                    }
                    catch (HttpRequestException)
                    {
                        return false;
                    }
                },
                Extended,
                Stop);
        }
    }

    private static Sample Start(Server server) => Sample.Start(
        "OrleansCluster", server, "--silo-port", $"{LoopbackPorts.Take()}", "--gateway-port", $"{LoopbackPorts.Take()}");

    private static async Task<Reading> Read(Sample sample, string counter) =>
        (await sample.Http.GetFromJsonAsync<Reading>(new Uri(counter, UriKind.Relative), Stop))!;

    private static async Task<Reading> Post(Sample sample, string counter)
    {
        using var answer = await sample.Http.PostAsync(new Uri(counter, UriKind.Relative), null, Stop);
        answer.EnsureSuccessStatusCode();
        return (await answer.Content.ReadFromJsonAsync<Reading>(Stop))!;
    }

    private sealed record Reading(int Count, string Silo);
}
