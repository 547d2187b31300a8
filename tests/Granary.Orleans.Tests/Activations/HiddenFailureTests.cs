using Granary.Orleans.Tests.OneTxn;
using Granary.Orleans.Tests.Queues;
using Granary.Streams;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Activations;

/// <summary>A call that fails halfway stores and publishes nothing, also where no filter of the silo sees its exception.</summary>
public sealed class HiddenFailureTests(BothServers servers) : IAsyncLifetime
{
    private readonly QueueCluster _cluster = new(servers.Of(Product.Granary).Address);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() => await _cluster.AddAccountSilo(static silo => silo.AddGranaryDurableSubscriptions());

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_grain_that_is_its_own_filter_cannot_retry_or_hide_the_failure()
    {
        var grain = _cluster.Script(grainClass: typeof(FilteringGrain));
        var attempts = 0;

        await Record.ExceptionAsync(() => grain.Call(grain =>
        {
            attempts++;
            grain.Sell(100);
            return attempts == 1 ? throw new FormatException() : grain.Draft.WriteStateAsync();
        }));
        await grain.Call(static grain =>
        {
            grain.Sell(10);
            throw new NotSupportedException();
        });
        await grain.Call(static async grain => grain.Sell(1));

        Assert.Equal(2, attempts);
        await _cluster.AssertSold([1], typeof(FilteringGrain));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    public async Task An_enumeration_that_throws_keeps_only_what_it_has_written(int written)
    {
        // The activation ends immediately, so a caller that is not waiting for an element finds no enumeration.
        await Assert.ThrowsAnyAsync<Exception>(async () => await Enumerate(Sell).ToListAsync(Cancellation));

        Assert.Equal(1, _cluster.Log.CountOf("A call has failed: declined"));
        await _cluster.AssertSold([.. Enumerable.Repeat(1, written)]);

        async IAsyncEnumerable<int> Sell(ScriptGrain grain)
        {
            for (var i = 0; i < written; i++)
            {
                grain.Sell(1);
                yield return i;
                await grain.Draft.WriteStateAsync();
            }

            yield return written;
            await Task.Yield();
            grain.Sell(100);
            await Task.Yield();
            throw new FormatException("declined");
        }
    }

    [Fact]
    public async Task An_enumeration_that_is_suspended_halfway_blocks_writes_and_is_discarded_if_its_caller_leaves()
    {
        await using (var elements = Enumerate(Sell).WithBatchSize(1).GetAsyncEnumerator(Cancellation))
        {
            Assert.True(await elements.MoveNextAsync());
            var refusal = await Assert.ThrowsAsync<OrleansException>(() => _cluster.Call(static grain => grain.Draft.WriteStateAsync()));
            Assert.Contains("write before each yield", refusal.Message, StringComparison.Ordinal);
        }

        await _cluster.AssertSold([]);

        static async IAsyncEnumerable<int> Sell(ScriptGrain grain)
        {
            grain.Sell(100);
            yield return 0;
            await grain.Draft.WriteStateAsync();
        }
    }

    [Fact]
    public async Task A_change_whose_item_is_refused_is_not_stored_later()
    {
        await Assert.ThrowsAsync<InvalidOperationException>(() => _cluster.Call(async grain =>
        {
            grain.Draft.State.Total = 100;
            grain.Outbox.Add(_cluster.Stream<byte[]>("large", space: "unread"), new byte[300 << 10]);
        }));

        await _cluster.AssertSold([]);
    }

    [Fact]
    public async Task A_call_whose_write_is_canceled_is_not_stored_later()
    {
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _cluster.Call(static grain =>
        {
            grain.Sell(100);
            return grain.Draft.WriteStateAsync(new CancellationToken(canceled: true));
        }));

        await _cluster.AssertSold([]);
    }

    [Fact]
    public async Task What_a_grain_stores_through_the_provider_itself_takes_no_items()
    {
        await Assert.ThrowsAsync<FormatException>(() => _cluster.Call(async grain =>
        {
            var (storage, record) = (_cluster.Services.GetRequiredService<IGrainStorage>(), new GrainState<int>());
            grain.Sell(100);
            await storage.ReadStateAsync("audit", grain.GetGrainId(), record);
            await storage.WriteStateAsync("audit", grain.GetGrainId(), record);
            throw new FormatException();
        }));

        await _cluster.AssertSold([]);
    }

    [Fact]
    public async Task Work_that_outlasts_its_call_cannot_store_a_half_of_the_next()
    {
        var (background, call) = (new Gate(), new Gate());
        Task? writing = null;
        await _cluster.Call(async grain => writing = WriteLater(grain));
        var failing = _cluster.Call(async grain =>
        {
            grain.Sell(100);
            await call.Pass();
            throw new FormatException();
        });
        await call.Reached;

        background.Open();
        await Record.ExceptionAsync(() => writing!);
        call.Open();

        await Assert.ThrowsAsync<FormatException>(() => failing);
        await _cluster.AssertSold([]);

        async Task WriteLater(ScriptGrain grain)
        {
            await background.Pass();
            await grain.Draft.WriteStateAsync();
        }
    }

    [Fact]
    public async Task A_handler_does_not_store_a_half_of_an_interleaving_call()
    {
        var gate = new Gate();
        var failing = _cluster.Script().Interleave(ScriptGrain.Save(async grain =>
        {
            grain.Sell(100);
            await gate.Pass();
            throw new FormatException();
        }));
        await gate.Reached;
        var hasRun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var handling = _cluster.Handle(async grain =>
        {
            grain.Sell(1);
            hasRun.TrySetResult();
        });
        await hasRun.Task;

        await _cluster.Await("the write is refused", () => _cluster.Log.CountOf("WriteStateAsync") > 0 || handling.IsCompleted);
        gate.Open();

        await Assert.ThrowsAsync<FormatException>(() => failing);
        await handling;
        await _cluster.AssertSold([1]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_subscriber_of_keys_that_throws_does_not_publish_its_attempt(bool isDurable)
    {
        var prefix = servers.NewPrefix();
        var hasFailed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var revision = (await _cluster.Store.PutAsync($"{prefix}x", "", cancellationToken: Cancellation)).Revision;
        await _cluster.Call(async grain =>
        {
            if (isDurable)
            {
                var changes = grain.GetStreamProvider(CommitStream.ProviderName).GetStream<Commit>(CommitStream.OfPrefix(prefix));
                await changes.SubscribeAsync((Commit _, StreamSequenceToken? _) => Fail(grain));
            }
            else
            {
                grain.GetGranaryStream(prefix).Subscribe(_ => Fail(grain), revision + 1);
            }
        });

        await _cluster.Store.PutAsync($"{prefix}x", "changed", cancellationToken: Cancellation);
        await hasFailed.Task.WaitAsync(Generous, Cancellation);

        await _cluster.AssertSold([]);

        Task Fail(ScriptGrain grain)
        {
            grain.Sell(100);
            hasFailed.TrySetResult();
            throw new FormatException();
        }
    }

    private IAsyncEnumerable<int> Enumerate(Func<ScriptGrain, IAsyncEnumerable<int>> script) =>
        _cluster.Script().Enumerate(ScriptGrain.Save(script));

    /// <summary>Repeats a call after one kind of exception, and turns another into a success.</summary>
    internal sealed class FilteringGrain([PersistentState("draft")] IPersistentState<Draft> draft, GranaryOutbox outbox)
        : ScriptGrain(draft, outbox), IIncomingGrainCallFilter
    {
        public async Task Invoke(IIncomingGrainCallContext context)
        {
            try
            {
                await context.Invoke();
            }
            catch (FormatException)
            {
                await context.Invoke();
            }
            catch (NotSupportedException)
            {
                context.Result = null;
            }
        }
    }
}
