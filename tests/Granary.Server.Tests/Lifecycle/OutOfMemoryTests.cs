using System.Text.Json;
using Google.Protobuf;
using Granary.Hosting.Lifetime;
using Granary.Protos;
using Granary.TestSupport;

namespace Granary.Server.Tests.Lifecycle;

/// <summary>A server whose heap is exhausted says so and exits.</summary>
public sealed class OutOfMemoryTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_store_in_memory_that_outgrows_the_heap_ends_the_process_with_the_reason()
    {
        await using var server = TestSupport.Server.NotStarted(Product.Granary, "--engine=memory", "--log-format=json");
        server.Variables["DOTNET_GCHeapHardLimit"] = $"{128 << 20:x}";
        await server.StartAgain(Cancellation);
        var (kv, value) = (new KV.KVClient(server.Channel), ByteString.CopyFrom(new byte[500_000]));
        await Assert.ThrowsAsync<Grpc.Core.RpcException>(async () =>
        {
            for (var i = 0; i < 1000; i++)
            {
                var put = new PutRequest { Key = Bytes($"{i}"), Value = value };
                await kv.PutAsync(put, deadline: DateTime.UtcNow + Generous, cancellationToken: Cancellation);
            }
        });

        var exitCode = await server.Ended("its heap was exhausted", Cancellation);
        Assert.True(exitCode == ServerFailedException.ExitCode, $"The exit code is {exitCode}.\n{server.Log}");
        var line = server.Log.Split('\n').First(static line => line.Contains("exiting: out of memory", StringComparison.Ordinal));
        Assert.Contains("limit of 128 MiB", JsonElement.Parse(line).GetProperty("Message").GetString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(long.MaxValue, 0)]
    public void A_failed_allocation_is_reported_once_even_if_it_is_caught_but_only_with_a_full_heap(long minHeapBytes, int expected)
    {
        var reports = 0;
        using var exhaustion = new MemoryExhaustion(() => reports++, minHeapBytes);
        Assert.Throws<OutOfMemoryException>(static () => new byte[int.MaxValue]);
        Assert.Throws<OutOfMemoryException>(static () => new byte[int.MaxValue]);
        Assert.Equal(expected, reports);
    }
}
