using Granary.Orleans.Tests.OneTxn;
using Granary.Orleans.Tests.Queues;

namespace Granary.Orleans.Tests.Activations;

/// <summary>A handler's txn stores only what its items have done, and a batch has the result of handling them one by one.</summary>
public sealed class HandlerBatchTests(BothServers servers) : IAsyncLifetime
{
    private readonly QueueCluster _cluster = new(servers.Of(Product.Granary).Address);
    private readonly TaskCompletionSource _handlerCalled = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public async ValueTask InitializeAsync()
    {
        _cluster.Options += static queues => queues.RetryTime = TimeSpan.FromMilliseconds(300);
        await _cluster.AddAccountSilo(silo => silo
            .AddIncomingGrainCallFilter(call =>
            {
                _ = call.MethodName == "Handle" && _handlerCalled.TrySetResult();
                return call.Invoke();
            })
            .AddGranaryIndex<Draft>("name", static draft => draft.Name, unique: true)
            .AddGranaryExpiry<Draft>(static draft => draft.ExpiresAt));
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_state_exists_only_after_an_item_has_changed_or_written_it()
    {
        await _cluster.Call(static async grain => grain.Draft.State.Note = "set at the activation");
        await _cluster.Handle(Ignore, static async grain => grain.Outbox.Add(grain.Stream(), 1), Ignore);
        Assert.Null(await _cluster.Stored());
        Assert.Equal([1], _cluster.ReceivedBy(ScriptCluster.Key));

        await _cluster.Handle(Ignore, static async grain => grain.Draft.State.Total++, Ignore);
        Assert.Equal((1, "set at the activation"), await _cluster.Stored() is { } draft ? (draft.Total, draft.Note) : default);

        await _cluster.Handle(Clear, Ignore);
        Assert.Null(await _cluster.Stored());

        await _cluster.Handle(static grain => grain.Draft.WriteStateAsync());
        Assert.Equal(0, (await _cluster.Stored())?.Total);
        Assert.Empty(await _cluster.ListLetters());
    }

    [Fact]
    public async Task A_handler_that_ignores_its_item_stores_the_change_of_items_that_an_earlier_call_has_staged()
    {
        await _cluster.Call(static async grain => grain.Sell(5));

        await _cluster.Handle(Ignore);

        Assert.Equal([5], _cluster.ReceivedBy(ScriptCluster.Key));
        Assert.Equal(5, (await _cluster.Stored())?.Total);
    }

    [Fact]
    public async Task A_handler_starts_after_a_write_that_an_earlier_call_has_not_awaited()
    {
        var gate = new Gate();
        await _cluster.Call(static grain => grain.Draft.WriteStateAsync());
        _cluster.Hosts[0].Calls().OnWrite = async request =>
        {
            await (FaultyCalls.HasKey(request, "/draft/") ? gate.Pass() : Task.CompletedTask);
            return WriteFault.None;
        };
        await _cluster.Call(static async grain => grain.Draft.ClearStateAsync().Ignore());
        await gate.Reached;

        var handling = _cluster.Handle(static async grain => grain.Sell(grain.Draft.RecordExists ? 100 : 1));
        await _handlerCalled.Task;
        await _cluster.Script().Interleave(ScriptGrain.Save(Ignore));
        gate.Open();

        await handling;
        await _cluster.AssertSold([1]);
    }

    [Fact]
    public async Task Each_item_sees_what_it_would_see_alone()
    {
        List<string> seen = [];

        await _cluster.Handle(Sell, Sell, Clear, Sell, Expire, Sell);

        Assert.Equal(["False False 0 0 ", "True True 1 0 ", "False False 0 0 ", "False False 0 0 "], seen);

        async Task Sell(ScriptGrain grain)
        {
            var draft = grain.Draft;
            seen.Add($"{draft.RecordExists} {draft.Etag is not null} {draft.State.Total} {grain.Outbox.Count} {RequestContext.Get("set")}");
            grain.Sell(1);
        }

        static Task Expire(ScriptGrain grain)
        {
            RequestContext.Set("set", "by an earlier item");
            grain.Draft.State.ExpiresAt = DateTimeOffset.UtcNow.AddDays(-1);
            return Task.CompletedTask;
        }
    }

    [Theory]
    [InlineData("taken", 1, nameof(UniqueIndexException))]
    [InlineData("x", 2000, "cannot take this state")]
    public async Task A_later_item_does_not_hide_that_an_index_refuses_an_earlier_one(string part, int parts, string error)
    {
        await _cluster.Script("other").Call(Rename("taken", amount: 0));
        await _cluster.Call(Rename("first", amount: 1));

        await _cluster.Handle(Rename(string.Concat(Enumerable.Repeat(part, parts)), amount: 100), Rename("free", amount: 2));

        Assert.Contains(error, Assert.Single(await _cluster.ListLetters()).Error, StringComparison.Ordinal);
        await _cluster.AssertSold([1, 2]);

        static Func<ScriptGrain, Task> Rename(string name, int amount) => grain =>
        {
            grain.Sell(amount);
            grain.Draft.State.Name = name;
            return grain.Draft.WriteStateAsync();
        };
    }

    [Fact]
    public async Task An_item_is_not_refused_room_that_it_would_have_alone()
    {
        await _cluster.Call(static grain => grain.Draft.WriteStateAsync());

        await _cluster.Handle(Publish("small", streams: 1), Publish("large", streams: 20));

        Assert.Equal(21, (await _cluster.Stored())?.Total);

        static Func<ScriptGrain, Task> Publish(string name, int streams) => async grain =>
        {
            for (var i = 0; i < streams && Record.Exception(() => grain.Outbox.Add(grain.Stream($"{name}{i}"), i)) is null; i++)
            {
                grain.Draft.State.Total++;
            }
        };
    }

    private static Task Ignore(ScriptGrain grain) => Task.CompletedTask;

    private static Task Clear(ScriptGrain grain) => grain.Draft.ClearStateAsync();
}
