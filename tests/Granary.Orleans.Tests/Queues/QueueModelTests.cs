namespace Granary.Orleans.Tests.Queues;

/// <summary>Random troubles of an application on real silos with small limits. <see cref="QueueModel"/> has the checks.</summary>
public sealed class QueueModelTests
{
    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public Task Every_acknowledged_item_is_handled_or_a_dead_letter_and_healthy_streams_flow() =>
        Run(Product.Granary, new Random(Seeds.Next()), rounds: 1, hasOutages: false);

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    [Trait(Tier.Name, Tier.Full)]
    public Task The_same_holds_for_longer_and_through_outages_of_the_store(Product product) =>
        Run(product, new Random(Seeds.Next()), rounds: 4, hasOutages: true);

    private static async Task Run(Product product, Random random, int rounds, bool hasOutages)
    {
        await using var server = await Server.Start(product, TestContext.Current.CancellationToken);
        await using var cluster = new QueueCluster(server.Address);
        var model = new QueueModel(cluster, random);
        await model.AddSilo();
        List<Func<Task>> troubles =
        [
            model.Burst, model.Burst, model.FillFailingStream, model.KeepSubscriberBusy, model.LoseObserver, model.LoseClient,
            model.ForgetToResume, model.AddSilo, model.RestartSilo,
        ];
        if (hasOutages)
        {
            troubles.Add(InterruptStore);
        }

        try
        {
            await RunRounds([.. troubles], random, rounds);
            await model.Verify();
        }
        catch (TimeoutException)
        {
            TestContext.Current.TestOutputHelper?.WriteLine(await model.Describe());
            throw;
        }

        Task InterruptStore() => model.Interrupt(server);
    }

    // Each round has every trouble, in another order.
    private static async Task RunRounds(Func<Task>[] steps, Random random, int rounds)
    {
        for (var round = 0; round < rounds; round++)
        {
            random.Shuffle(steps);
            foreach (var step in steps)
            {
                TestContext.Current.TestOutputHelper?.WriteLine($"{DateTime.UtcNow:HH:mm:ss.f} {step.Method.Name}");
                await step();
            }
        }
    }
}
