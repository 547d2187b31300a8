using Granary.Grains.Responses;
using Granary.Grains.Watches;
using Granary.Protos;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Server.Tests.Watches;

/// <summary>The memory of large events does not grow with the number of watchers, and stalled watchers cannot keep it.</summary>
public sealed class ManyWatchersTests : IDisposable
{
    private const int Watchers = 200;
    private const int ValueBytes = 1_000_000;

    private readonly ValueWatchers _watchers = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _watchers.Dispose();

    [Theory]
    [Trait(Tier.Name, Tier.Full)]
    [InlineData("gRPC")]
    [InlineData("JSON")]
    [InlineData("WebSocket")]
    [InlineData("event stream")]
    public async Task Watchers_that_read_late_get_values_that_together_exceed_the_heap(string transport)
    {
        await using var server = TestSupport.Server.NotStarted(Product.Granary, "--engine=memory");
        server.Variables["DOTNET_GCHeapHardLimit"] = $"{192 << 20:x}";
        await server.StartAgain(Cancellation);
        var watchers = new List<Func<Task<string[]>>>();
        for (var i = 0; i < Watchers; i++)
        {
            watchers.Add(await _watchers.Over(transport, server.Channel));
        }

        // More than the kernel buffers for a connection, so that the server holds the rest.
        var values = "abcde".Select(static letter => new string(letter, ValueBytes)).ToList();
        foreach (var value in values)
        {
            var put = new PutRequest { Key = Bytes("big"), Value = Bytes(value) };
            await new KV.KVClient(server.Channel).PutAsync(put, deadline: DateTime.UtcNow + Extended, cancellationToken: Cancellation);
        }

        await AssertReceive(watchers, values);
        Assert.DoesNotContain("OutOfMemory", server.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Every_transport_delivers_while_a_stalled_stream_holds_the_budget_and_that_stream_stays_open()
    {
        await using var server = await Start(budgetBytes: ValueBytes + 1000);
        var budget = server.Services.GetRequiredService<WatchBudget>();
        var stalled = await _watchers.OverGrpc(server.Channel, "stalled");
        string[] transports = ["gRPC", "fragments", "JSON", "WebSocket", "event stream"];
        var watchers = await Task.WhenAll(transports.Select(transport => _watchers.Over(transport, server.Channel)));
        List<string> values = [new('a', ValueBytes), "small", new('ü', 50_000), new('c', 40_000), "last"];
        await Put(server, "stalled", values[0]);
        foreach (var value in values)
        {
            await Put(server, "big", value);
        }

        // The encoders that wait for their clients must read their values again.
        GC.Collect();
        await AssertReceive(watchers, values);
        Assert.InRange(budget.Bytes, ValueBytes, 2 * ValueBytes);

        await Put(server, "stalled", values[1]);
        await AssertReceive([stalled], values[..2]);
        await Eventually.Holds("the budget is free", () => Task.FromResult(budget.Bytes == 0), Generous, Cancellation);
    }

    // Only the Go client distinguishes the kinds of resets, and it treats one of them as final.
    [Theory]
    [InlineData(1000)]
    [InlineData(200_000)]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task A_paused_etcdctl_resumes_its_watch_after_its_stream_was_ended(int budgetBytes)
    {
        const int Puts = 20;
        await using var server = await Start(budgetBytes);
        var streams = server.Services.GetRequiredService<WatchStreams>();
        using var paused = Tool.Start(EtcdBinaries.Etcdctl, [$"--endpoints={server.Address}", "watch", "--rev=1", "key"]);
        try
        {
            await Put(server, "key", "first");
            await AssertPrints("first");
            Signals.Send(paused, Signals.StandStill);
            for (var i = 0; i < Puts; i++)
            {
                await Put(server, "key", $"{i}".PadRight(60_000));
            }

            await Eventually.Holds("the stream is ended", () => Task.FromResult(AreAllEvicted()), Generous, Cancellation);
            Signals.Send(paused, Signals.Continue);
            for (var i = 0; i < Puts; i++)
            {
                await AssertPrints($"{i}");
            }
        }
        finally
        {
            paused.Kill();
        }

        bool AreAllEvicted()
        {
            for (var check = 0; check < Stall.WatchSeconds / 10; check++)
            {
                streams.EvictStalled();
            }

            return streams.Count == 0;
        }

        async Task AssertPrints(string value)
        {
            foreach (var expected in (string[])["PUT", "key", value])
            {
                var line = await paused.StandardOutput.ReadLineAsync(Cancellation).AsTask().WaitAsync(Generous, Cancellation);
                Assert.Equal(expected, line?.TrimEnd());
            }
        }
    }

    private static Task<InProcessServer> Start(int budgetBytes) =>
        InProcessServer.Start(Cancellation, options => options with { ResponseMemoryBytes = 2 * budgetBytes });

    private static async Task Put(InProcessServer server, string key, string value) =>
        await server.Kv.PutAsync(new PutRequest { Key = Bytes(key), Value = Bytes(value) }, cancellationToken: Cancellation);

    private static async Task AssertReceive(IEnumerable<Func<Task<string[]>>> watchers, List<string> values)
    {
        foreach (var next in watchers)
        {
            var received = new List<string>();
            while (received.Count < values.Count)
            {
                received.AddRange(await next().WaitAsync(Extended, Cancellation));
            }

            Assert.True(received.SequenceEqual(values));
        }
    }
}
