using Granary.Orleans.Tests.Queues;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>A grain's staged items are stored with its state, or neither is.</summary>
public sealed class OutboxTests(BothServers servers) : IAsyncLifetime
{
    // The item that ends a test. All earlier ones of its stream have arrived when it does.
    private const int Last = 99;

    private readonly QueueCluster _cluster = new(servers.Of(Product.Granary).Address);

    public async ValueTask InitializeAsync() => await _cluster.AddAccountSilo();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(0)]
    [InlineData(2 * AccountCluster.ChunkBytes)]
    public async Task The_items_have_the_revision_of_the_state(int notes)
    {
        using var blocked = _cluster.Block("r");
        string? etag = null;

        await _cluster.In("a", async grain =>
        {
            grain.State.State = new Account { Notes = new string('n', notes) };
            grain.Outbox.Add(grain.Stream("r"), 1);
            grain.Outbox.Add(grain.Stream("r"), 2);
            await grain.State.WriteStateAsync();
            etag = grain.State.Etag;
            await grain.State.WriteStateAsync();
        });

        Assert.Equal(etag, $"{Assert.Single(await _cluster.ListEntries()).ModRevision}");
        blocked.Dispose();
        await AssertReceived(1, 2);
    }

    [Theory]
    [InlineData(WriteFault.LostRequest, false, false)]
    [InlineData(WriteFault.LostResponse, false, false)]
    [InlineData(WriteFault.LostRequest, true, true)]
    [InlineData(WriteFault.LostResponse, true, true)]
    public async Task A_repeated_change_stores_its_items_once(WriteFault fault, bool isClear, bool hasState)
    {
        await (hasState ? _cluster.Save("a", new Account()) : Task.CompletedTask);
        _cluster.Hosts[0].Calls().FailNextWrite(fault);

        await _cluster.In("a", async grain =>
        {
            Func<Task> change = isClear ? grain.State.ClearStateAsync : grain.State.WriteStateAsync;
            grain.Outbox.Add(grain.Stream("r"), 1);
            await Assert.ThrowsAsync<OrleansException>(change);

            // Another state's ETag says nothing about the first attempt.
            await grain.Visits.WriteStateAsync();
            var second = await Record.ExceptionAsync(change);
            Assert.Equal(fault == WriteFault.LostResponse, second is InconsistentStateException);
        });

        await AssertReceived(1);
    }

    [Theory]
    [InlineData(WriteFault.LostRequest, 0)]
    [InlineData(WriteFault.LostResponse, 1)]
    public async Task A_clear_of_a_missing_state_with_an_unknown_outcome_creates_none_and_is_not_repeated(WriteFault fault, int stored)
    {
        _cluster.Hosts[0].Calls().FailNextWrite(fault);

        await _cluster.In("a", static async grain =>
        {
            grain.Outbox.Add(grain.Stream("r"), 1);
            await Assert.ThrowsAsync<OrleansException>(grain.State.ClearStateAsync);
            await Assert.ThrowsAsync<OrleansException>(grain.State.ClearStateAsync);
        });

        await AssertReceived([.. Enumerable.Repeat(1, stored)]);
        Assert.Equal(0, await _cluster.CountKeys(_cluster.KeyOf("a")));
    }

    [Theory]
    [InlineData(WriteFault.LostRequest, 0)]
    [InlineData(WriteFault.LostResponse, 1)]
    public async Task Reading_the_state_after_a_failure_leaves_the_items_as_the_state_is(WriteFault fault, int stored)
    {
        _cluster.Hosts[0].Calls().FailNextWrite(fault);

        await _cluster.In("a", async grain =>
        {
            grain.State.State = new Account { Age = 1 };
            grain.Outbox.Add(grain.Stream("r"), 1);
            await Assert.ThrowsAsync<OrleansException>(grain.State.WriteStateAsync);
            await grain.State.ReadStateAsync();
            Assert.Equal(stored, grain.State.State.Age);
            await grain.State.WriteStateAsync();
        });

        await AssertReceived([.. Enumerable.Repeat(1, stored)]);
    }

    [Fact]
    public async Task A_read_of_one_of_several_states_keeps_only_that_state_from_storing_the_items()
    {
        await _cluster.In("a", static async grain =>
        {
            grain.Outbox.Add(grain.Stream("r"), 1);
            await grain.Visits.ReadStateAsync();
            await grain.State.WriteStateAsync();
            await grain.Visits.WriteStateAsync();

            grain.State.State = new Account { Age = 2 };
            grain.Outbox.Add(grain.Stream("r"), 2);
            await grain.State.ReadStateAsync();
            var refusal = await Assert.ThrowsAsync<OrleansException>(grain.State.WriteStateAsync);
            Assert.Contains("between staging an item and writing", refusal.Message, StringComparison.Ordinal);
        });

        await AssertReceived(1);
    }

    [Fact]
    public async Task The_items_follow_those_that_the_grain_has_not_awaited()
    {
        var released = new TaskCompletionSource<WriteFault>(TaskCreationOptions.RunContinuationsAsynchronously);
        _cluster.Hosts[0].Calls().OnWrite = request => FaultyCalls.HasKey(request, "/queues/") && !FaultyCalls.HasKey(request, "/account/")
            ? released.Task
            : Task.FromResult(WriteFault.None);

        await _cluster.In("a", async grain =>
        {
            Task[] published = [grain.Stream("r").OnNextAsync(1), grain.Stream("r").OnNextAsync(2)];
            grain.Outbox.Add(grain.Stream("r"), 3);
            var writing = grain.State.WriteStateAsync();

            // A write that did not wait would have ended within these.
            for (var i = 0; i < 10; i++)
            {
                await grain.Visits.ReadStateAsync();
            }

            released.SetResult(WriteFault.None);
            await Task.WhenAll([writing, .. published]);
        });

        await AssertReceived(1, 2, 3);
    }

    [Fact]
    public async Task Concurrent_writes_to_one_stream_get_revisions_of_their_own()
    {
        using var blocked = _cluster.Block("r");
        await Task.WhenAll(Enumerable.Range(0, 50).Select(i => _cluster.In($"{i}", static _ => Task.CompletedTask)));

        await Task.WhenAll(Enumerable.Range(0, 50).Select(i => _cluster.In($"{i}", grain =>
        {
            grain.Outbox.Add(grain.Stream("r"), i);
            return grain.State.WriteStateAsync();
        })));

        Assert.Equal(50, (await _cluster.ListEntries()).DistinctBy(static entry => entry.CreateRevision).Count());
    }

    [Fact]
    public async Task Items_that_are_never_written_get_a_warning()
    {
        await _cluster.In("a", static grain =>
        {
            grain.Outbox.Add(grain.Stream("r"), 1);
            grain.Deactivate();
            return Task.CompletedTask;
        });

        await _cluster.Await("the warning", () => _cluster.Log.CountOf("user/a has staged 1 items") == 1);
        await AssertReceived();
    }

    [Fact]
    public async Task An_item_beyond_the_limit_is_refused_and_the_others_are_published()
    {
        await _cluster.In("a", static async grain =>
        {
            for (var i = 0; i < 20; i++)
            {
                grain.Outbox.Add(grain.Stream(i == 0 ? "r" : $"r{i}"), i);
            }

            var refused = Assert.Throws<InvalidOperationException>(() => grain.Outbox.Add(grain.Stream("one more"), 0));
            Assert.Contains("20 streams", refused.Message, StringComparison.Ordinal);
            await grain.State.WriteStateAsync();
        });

        await _cluster.AwaitItem("r19", 19);
        await AssertReceived(0);
    }

    [Fact]
    public async Task The_size_limit_applies_to_the_sum_of_the_staged_items()
    {
        var large = _cluster.Stream<byte[]>("large", space: "unread");

        await _cluster.In("a", grain =>
        {
            grain.Outbox.Add(large, new byte[200 << 10]);
            var refused = Assert.Throws<InvalidOperationException>(() => grain.Outbox.Add(large, new byte[100 << 10]));
            Assert.Contains("262144 bytes", refused.Message, StringComparison.Ordinal);
            Assert.Equal(1, grain.Outbox.Count);
            return grain.State.WriteStateAsync();
        });
    }

    private async Task AssertReceived(params int[] items)
    {
        await _cluster.Stream<int>("r").OnNextAsync(Last);
        await _cluster.AwaitItem("r", Last);
        Assert.Equal([.. items, Last], _cluster.ReceivedBy("r"));
    }
}
