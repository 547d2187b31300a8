using System.Net.Http.Json;

namespace Granary.Samples.Tests;

[Trait(Tier.Name, Tier.Full)]
public sealed class OrleansClusterTests : SampleTest
{
    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Counters_continue_at_another_silo_when_theirs_is_killed(Product product)
    {
        await using var server = await Server.Start(product, Cancellation);
        await using var first = Start(server);
        await first.Get("started", Cancellation);
        await using var second = Start(server);
        await second.Get("started", Cancellation);

        // Finds a name whose counter the first silo hosts. That silo has hosted "started" since before the second one joined.
        var (name, before) = ("", new Reading(0, ""));
        var silo = (await Read(first, "started")).Silo;
        for (var number = 0; before.Silo != silo; number++)
        {
            name = $"counter-{number}";
            before = await Post(second, name);
        }

        using (var begun = await second.Http.PostAsync(new Uri($"{name}/every/1", UriKind.Relative), null, Cancellation))
        {
            begun.EnsureSuccessStatusCode();
        }

        await Eventually.Holds("it counts by itself", async () => (await Read(second, name)).Count > before.Count, Extended, Cancellation);
        var last = await Read(second, name);
        await first.Kill(Cancellation);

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
            Cancellation);
        Assert.True((await Post(second, name)).Count > after.Count);
        await second.Stop(Cancellation);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task The_puts_of_two_writers_are_counted_once_although_each_silo_is_killed(Product product)
    {
        await using var server = await Server.Start(product, Cancellation);
        await using var client = new GranaryClient(server.Address);
        await using var first = Start(server);
        await first.Get("numbers", Cancellation);
        await using var second = Start(server);
        await second.Get("numbers", Cancellation);
        await Eventually.Holds(
            "keys are followed",
            async () => await client.GetAsync("orleans/samples/subscriptions/counter/add%2F", Cancellation) is not null,
            Extended,
            Cancellation);
        using var writing = new CancellationTokenSource();
        Task<int>[] writers = [Write("a"), Write("b")];

        // Killing both also kills the silo that hosted the counter, and the one that delivered its changes.
        await CountsOn(second);
        await first.Kill(Cancellation);
        await CountsOn(second);
        await using var third = Start(server);
        await CountsOn(third);
        await second.Kill(Cancellation);
        await CountsOn(third);
        await writing.CancelAsync();
        var sum = (await Task.WhenAll(writers)).Sum();
        await Eventually.Holds("all is counted", async () => (await Read(third, "numbers")).Count >= sum, Extended, Cancellation);
        Assert.Equal(sum, (await Read(third, "numbers")).Count);
        await third.Stop(Cancellation);

        async Task<int> Write(string writer)
        {
            // No faster than changes are delivered to grains.
            using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
            var written = 0;
            for (var number = 1; !writing.IsCancellationRequested; number++)
            {
                await client.PutAsync($"add/numbers/{writer}", $"{number}", cancellationToken: Cancellation);
                written += number;
                await pace.WaitForNextTickAsync(Cancellation);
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
                Cancellation);
        }
    }

    private static Sample Start(Server server) => Sample.Start(
        "OrleansCluster", server, "--silo-port", $"{LoopbackPorts.Take()}", "--gateway-port", $"{LoopbackPorts.Take()}");

    private static async Task<Reading> Read(Sample sample, string counter) =>
        (await sample.Http.GetFromJsonAsync<Reading>(new Uri(counter, UriKind.Relative), Cancellation))!;

    private static async Task<Reading> Post(Sample sample, string counter)
    {
        using var answer = await sample.Http.PostAsync(new Uri(counter, UriKind.Relative), null, Cancellation);
        answer.EnsureSuccessStatusCode();
        return (await answer.Content.ReadFromJsonAsync<Reading>(Cancellation))!;
    }

    private sealed record Reading(int Count, string Silo);
}
