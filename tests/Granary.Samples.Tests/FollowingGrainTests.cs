namespace Granary.Samples.Tests;

[Trait(Tier.Name, Tier.Full)]
public sealed class FollowingGrainTests : SampleTest
{
    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_grain_has_what_is_below_its_prefix_also_after_the_server_was_killed(Product product)
    {
        await using var server = await Server.Start(product, Cancellation);
        await using var client = new GranaryClient(server.Address);
        await client.PutAsync("config/color", "blue", cancellationToken: Cancellation);
        await client.PutAsync("configuration", "another", cancellationToken: Cancellation);
        await using var sample = Sample.Start(
            "FollowingGrain", server, "--silo-port", $"{LoopbackPorts.Take()}", "--gateway-port", $"{LoopbackPorts.Take()}");
        Assert.Equal("""{"config/color":"blue"}""", await sample.Get("config", Cancellation));

        await client.PutAsync("config/size", "large", cancellationToken: Cancellation);
        await Has("""{"config/color":"blue","config/size":"large"}""");
        await server.Kill(Cancellation);
        await server.StartAgain(Cancellation);
        await client.DeleteAsync("config/color", cancellationToken: Cancellation);
        await Has("""{"config/size":"large"}""");
        await sample.Stop(Cancellation);

        Task Has(string all) =>
            Eventually.Holds($"it has {all}", async () => await sample.Get("config", Cancellation) == all, Extended, Cancellation);
    }
}
