using System.Diagnostics;
using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;
using Orleans.Streams.Core;
using Orleans.Transactions.Abstractions;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>An item is published if and only if the change that it belongs to is stored, also when a call ends halfway.</summary>
public sealed class FailedCallTests(BothServers servers) : IAsyncLifetime
{
    private readonly QueueCluster _cluster = new(servers.Of(Product.Granary).Address);

    internal interface IStagingGrain : IGrainWithStringKey
    {
        Task Stage();
    }

    public async ValueTask InitializeAsync() =>
        await _cluster.AddAccountSilo(static silo => silo.UseTransactions().AddGranaryGrainStorage("other").AddMemoryGrainStorage("other"));

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Neither_the_item_nor_the_change_of_a_call_that_throws_is_stored_later(bool isTimer)
    {
        var hasFailed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await Record.ExceptionAsync(() => _cluster.In("a", grain => isTimer
            ? Task.FromResult(grain.RegisterGrainTimer(() => Fail(grain), TimeSpan.Zero, Timeout.InfiniteTimeSpan))
            : Fail(grain)));
        await hasFailed.Task;

        await _cluster.In("a", static grain =>
        {
            Assert.Equal(0, grain.State.State.Age);
            grain.Outbox.Add(grain.Stream("r"), 2);
            return grain.State.WriteStateAsync();
        });

        await _cluster.AwaitItem("r", 2);
        Assert.Equal([2], _cluster.ReceivedBy("r"));

        Task Fail(UserGrain grain)
        {
            grain.State.State = new Account { Age = 1 };
            grain.Outbox.Add(grain.Stream("r"), 1);
            hasFailed.SetResult();
            throw new FormatException();
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_filter_that_catches_or_retries_a_failure_does_not_get_its_item_published(bool retries)
    {
        await _cluster.Redeploy(silo => silo.AddIncomingGrainCallFilter(HideFailure));
        var attempts = 0;
        await Record.ExceptionAsync(() => _cluster.In("a", grain =>
        {
            grain.Outbox.Add(grain.Stream("r"), 1);
            return ++attempts == 1 ? throw new FormatException() : grain.State.WriteStateAsync();
        }));

        await _cluster.In("a", static grain =>
        {
            grain.Outbox.Add(grain.Stream("r"), 2);
            return grain.State.WriteStateAsync();
        });

        await _cluster.AwaitItem("r", 2);
        Assert.Equal([2], _cluster.ReceivedBy("r"));

        async Task HideFailure(IIncomingGrainCallContext call)
        {
            try
            {
                await call.Invoke();
            }
            catch (FormatException) when (retries)
            {
                await call.Invoke();
            }
            catch (FormatException)
            {
                call.Result = null;
            }
        }
    }

    [Fact]
    public async Task A_filter_that_fails_before_its_own_write_does_not_get_the_item_published()
    {
        var failsNext = false;
        await _cluster.Redeploy(silo => silo.AddIncomingGrainCallFilter(async call =>
        {
            await call.Invoke();
            if (call.Grain is UserGrain && Interlocked.Exchange(ref failsNext, false))
            {
                throw new FormatException();
            }
        }));
        await Assert.ThrowsAsync<FormatException>(() => _cluster.In("a", grain =>
        {
            grain.Outbox.Add(grain.Stream("r"), 1);
            failsNext = true;
            return Task.CompletedTask;
        }));

        await _cluster.In("a", static grain =>
        {
            grain.Outbox.Add(grain.Stream("r"), 2);
            return grain.State.WriteStateAsync();
        });

        await _cluster.AwaitItem("r", 2);
        Assert.Equal([2], _cluster.ReceivedBy("r"));
    }

    [Theory]
    [InlineData(WriteFault.None)]
    [InlineData(WriteFault.LostRequest)]
    public async Task A_subscriber_that_is_retried_publishes_once(WriteFault fault)
    {
        var attempts = 0;
        _cluster.OnItem = (reader, _) => reader == "payer" && fault == WriteFault.None && ++attempts <= 2
            ? throw new FormatException()
            : Task.CompletedTask;
        _cluster.Hosts[0].Calls().FailNextWrite(fault);

        await _cluster.Stream<int>("a", PayerGrain.Namespace).OnNextAsync(7);

        await _cluster.AwaitItem("r", 7);
        await _cluster.AwaitEntries(0);
        Assert.Equal([7], _cluster.ReceivedBy("r"));
    }

    [Theory]
    [InlineData(typeof(TransactionalStager), "transactional state")]
    [InlineData(typeof(ReentrantStager), "[Reentrant]")]
    [InlineData(typeof(ElsewhereStager), "no state in Granary's grain storage")]
    [InlineData(typeof(RereadingStager), "between staging an item and writing")]
    public async Task A_grain_for_which_that_cannot_hold_is_refused(Type grainClass, string reason)
    {
        var grain = _cluster.Services.GetRequiredService<IGrainFactory>().GetGrain<IStagingGrain>("a", grainClass.FullName);

        var refusal = await Assert.ThrowsAnyAsync<Exception>(grain.Stage);

        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_interleaving_timer_cannot_store_a_half_of_a_call()
    {
        await _cluster.In("a", static async grain =>
        {
            var written = new TaskCompletionSource<Exception?>();
            grain.Outbox.Add(grain.Stream("r"), 1);
            grain.RegisterGrainTimer(
                async () => written.SetResult(await Record.ExceptionAsync(grain.State.WriteStateAsync)),
                new GrainTimerCreationOptions(TimeSpan.Zero, Timeout.InfiniteTimeSpan) { Interleave = true });
            Assert.Contains("cannot write", (await written.Task)?.Message, StringComparison.Ordinal);
        });
    }

    [Fact]
    public async Task An_item_has_a_send_span_and_the_baggage_of_its_producer()
    {
        using var root = new Activity("checkout").Start().AddBaggage("tenant", "blue, ä=1");
        var sent = new TaskCompletionSource<Activity>(TaskCreationOptions.RunContinuationsAsynchronously);
        var handled = new TaskCompletionSource<Activity?>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == "Granary.Client",
            Sample = (ref options) => options.TraceId == root.TraceId ? ActivitySamplingResult.AllDataAndRecorded : default,
            ActivityStopped = span => _ = span.Kind == ActivityKind.Producer && span.TraceId == root.TraceId && sent.TrySetResult(span),
        };
        ActivitySource.AddActivityListener(listener);
        _cluster.OnItem = (_, _) => Task.FromResult(handled.TrySetResult(Activity.Current));

        await _cluster.In("a", grain =>
        {
            Activity.Current = root;
            grain.Outbox.Add(grain.Stream("r"), 1);
            Assert.Same(root, Activity.Current);
            return grain.State.WriteStateAsync();
        });

        var process = await handled.Task.WaitAsync(Generous, TestContext.Current.CancellationToken);
        Assert.Equal("blue, ä=1", process?.GetBaggageItem("tenant"));
        Assert.Equal((root.SpanId, (await sent.Task).SpanId), ((await sent.Task).ParentSpanId, process!.ParentSpanId));
    }

    [ImplicitStreamSubscription(Namespace)]
    internal sealed class PayerGrain([PersistentState("account")] IPersistentState<int> paid, QueueCluster cluster, GranaryOutbox outbox)
        : Stager(outbox), IStreamSubscriptionObserver
    {
        public const string Namespace = "payer";

        public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<int>().ResumeAsync(Pay);

        private async Task Pay(int item, StreamSequenceToken? token)
        {
            Add(item);
            await cluster.OnItem("payer", item);
            paid.State = item;
            await paid.WriteStateAsync();
        }
    }

    internal abstract class Stager(GranaryOutbox outbox) : Grain, IStagingGrain
    {
        public virtual async Task Stage() => Add(1);

        protected void Add(int item) =>
            outbox.Add(this.GetStreamProvider(GranaryQueueStreams.ProviderName).GetStream<int>(QueueCluster.Implicit, "r"), item);
    }

    internal sealed class TransactionalStager([TransactionalState("purse")] ITransactionalState<SavedItems> state, GranaryOutbox outbox)
        : Stager(outbox)
    {
        public object State => state;
    }

    [Reentrant]
    internal sealed class ReentrantStager([PersistentState("till")] IPersistentState<int> state, GranaryOutbox outbox) : Stager(outbox)
    {
        public object State => state;
    }

    internal sealed class ElsewhereStager([PersistentState("till", "other")] IPersistentState<int> state, GranaryOutbox outbox)
        : Stager(outbox)
    {
        public object State => state;
    }

    internal sealed class RereadingStager([PersistentState("till")] IPersistentState<int> state, GranaryOutbox outbox) : Stager(outbox)
    {
        public override async Task Stage()
        {
            await base.Stage();
            await state.ReadStateAsync();
        }
    }
}
