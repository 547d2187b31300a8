using Granary.Client;
using Granary.TestSupport;

namespace Granary.Server.Tests.Capacity;

[Needs(Need.Linux)]
public sealed class IdleMemoryTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_small_store_takes_little_memory_when_it_is_empty_and_again_after_a_burst()
    {
        // The runtime also keeps compiled code and type data in anonymous memory.
        var allowance = GranaryProgram.UnderTest == GranaryProgram.OnRuntime ? 50 : 0;
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation);
        await FallsBelow(35 + allowance);

        await using var client = new GranaryClient(server.Address);
        var options = new ParallelOptions { MaxDegreeOfParallelism = 100, CancellationToken = Cancellation };
        await Parallel.ForAsync(0, 100_000, options, async (i, stop) =>
            await client.PutAsync($"key/{i % 10_000}", new byte[256], cancellationToken: stop));
        await FallsBelow(50 + allowance);

        Task FallsBelow(int mebibytes) => Eventually.Holds(
            $"less than {mebibytes} MiB of anonymous memory",
            () => Task.FromResult(ServerMemory.Anonymous(server) >> 20 < mebibytes),
            Generous,
            Cancellation);
    }
}
