using Granary.Orleans.Tests.OneTxn;
using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Concurrency;
using Orleans.Runtime.Placement;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Activations;

/// <summary>A migration takes the unsaved changes along with their items, or neither.</summary>
public sealed class MigrationTests(BothServers servers) : IAsyncLifetime
{
    private readonly QueueCluster _cluster = new(servers.Of(Product.Granary).Address);

    internal interface ITaggedGrain : IGrainWithStringKey
    {
        Task Tag(int tag, SiloAddress? migrateTo);

        Task<int[]> Save();
    }

    private IHost First => _cluster.Hosts[0];

    private IHost Second => _cluster.Hosts[1];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        await _cluster.AddAccountSilo();
        await _cluster.AwaitKnown(await _cluster.AddAccountSilo());
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Unsaved_changes_and_staged_items_move_together()
    {
        await _cluster.Call(async grain =>
        {
            grain.Draft.State.Note = "stored";
            await grain.Draft.WriteStateAsync();
            grain.Sell(1);
            grain.Outbox.Schedule(grain.Stream("later"), 7, DateTimeOffset.UnixEpoch, "id");
            grain.MigrateTo(Second);
        });

        await _cluster.Call(grain =>
        {
            Assert.Equal((Second.Address(), "stored", 1), (grain.Silo, grain.Draft.State.Note, grain.Carried));
            return Task.CompletedTask;
        });
        await _cluster.AssertSold([1]);
        await _cluster.AwaitItem("later", 7);
        Assert.Equal(0, _cluster.Log.CountOf("never published"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_failed_attempt_does_not_reach_the_next_silo(bool isHandler)
    {
        var attempts = 0;
        await _cluster.Call(static grain => grain.Draft.WriteStateAsync());

        await (isHandler ? _cluster.Handle(Sell) : Assert.ThrowsAsync<FormatException>(() => _cluster.Call(Sell)));

        int[] sold = isHandler ? [100] : [];
        await _cluster.Call(grain =>
        {
            Assert.Equal((Second.Address(), sold.Sum()), (grain.Silo, grain.Carried));
            return Task.CompletedTask;
        });
        await _cluster.AssertSold(sold);

        Task Sell(ScriptGrain grain)
        {
            grain.Sell(100);
            if (++attempts == 1)
            {
                grain.MigrateTo(Second);
                throw new FormatException();
            }

            return Task.CompletedTask;
        }
    }

    [Fact]
    public async Task A_call_that_fails_while_its_silo_stops_leaves_nothing_to_the_waiting_one()
    {
        var gate = new Gate();
        IGrainContext? activation = null;
        var failing = _cluster.Call(
            async grain =>
            {
                grain.Sell(100);
                activation = grain.GrainContext;
                await gate.Pass();
                throw new FormatException();
            },
            at: Second);
        await gate.Reached;
        var waiting = _cluster.Call(static async grain => grain.Sell(1));
        await _cluster.Script().Interleave(ScriptGrain.Save(static _ => Task.CompletedTask));

        activation!.Deactivate(new DeactivationReason(DeactivationReasonCode.ShuttingDown, "As the silo's stop does."), Cancellation);
        gate.Open();

        await Assert.ThrowsAsync<FormatException>(() => failing);
        await waiting;
        await _cluster.AssertSold([1]);
    }

    [Theory]
    [InlineData(WriteFault.LostRequest)]
    [InlineData(WriteFault.LostResponse)]
    public async Task A_write_with_an_unknown_outcome_counts_once_after_a_migration(WriteFault fault)
    {
        await _cluster.Call(async grain =>
        {
            grain.Sell(1);
            First.Calls().OnWrite = request => Task.FromResult(FaultyCalls.HasKey(request, "/draft/") ? fault : WriteFault.None);
            await Assert.ThrowsAsync<OrleansException>(grain.Draft.WriteStateAsync);
            grain.MigrateTo(Second);
        });

        await _cluster.AssertSold([1]);
    }

    [Fact]
    public async Task A_state_that_another_writer_has_replaced_is_not_taken_along()
    {
        await _cluster.Save("a", new Account { Age = 1 }, at: First);

        await _cluster.In("a", async grain =>
        {
            await _cluster.Edit("a", new Account { Age = 2 });
            grain.Visits.State = 5;
            RequestContext.Set(IPlacementDirector.PlacementHintKey, Second.Address());
            grain.MigrateOnIdle();
        });

        await _cluster.In("a", static async grain => Assert.Equal((2, 5), (grain.State.State.Age, grain.Visits.State)));
    }

    [Fact]
    public async Task Each_read_of_a_migrated_activation_returns_its_unsaved_state()
    {
        var grain = _cluster.Services.GetRequiredService<IGrainFactory>().GetGrain<ITaggedGrain>("a", typeof(RereadingGrain).FullName);
        RequestContext.Set(IPlacementDirector.PlacementHintKey, First.Address());

        await grain.Tag(1, migrateTo: Second.Address());
        await grain.Tag(2, migrateTo: null);

        var stored = await grain.Save();
        Assert.Equal([1, 2], stored);
        await _cluster.AwaitItem("r", 2);
        Assert.Equal([1, 2], _cluster.ReceivedBy("r"));
    }

    [Fact]
    public async Task A_stateless_worker_has_its_state_and_is_refused_an_outbox()
    {
        var worker = _cluster.Services.GetRequiredService<IGrainFactory>().GetGrain<ITaggedGrain>("a", typeof(WorkerGrain).FullName);

        var refusal = await Assert.ThrowsAsync<InvalidOperationException>(() => worker.Tag(1, migrateTo: null));

        Assert.Contains("[StatelessWorker]", refusal.Message, StringComparison.Ordinal);
        Assert.Empty(await worker.Save());
    }

    /// <summary>It keeps a reference into its state, and reads that again at its activation.</summary>
    internal abstract class TaggedGrain(GranaryOutbox outbox) : Grain<List<int>>, ITaggedGrain
    {
        private List<int> _tags = [];

        public override Task OnActivateAsync(CancellationToken cancellationToken) => ReadStateAsync();

        public async Task Tag(int tag, SiloAddress? migrateTo)
        {
            outbox.Add(this.GetStreamProvider(GranaryQueueStreams.ProviderName).GetStream<int>(QueueCluster.Implicit, "r"), tag);
            _tags.Add(tag);
            if (migrateTo is not null)
            {
                RequestContext.Set(IPlacementDirector.PlacementHintKey, migrateTo);
                MigrateOnIdle();
            }
        }

        public async Task<int[]> Save()
        {
            await WriteStateAsync();
            await ReadStateAsync();
            return [.. State];
        }

        protected override async Task ReadStateAsync()
        {
            await base.ReadStateAsync();
            _tags = State;
        }
    }

    internal sealed class RereadingGrain(GranaryOutbox outbox) : TaggedGrain(outbox);

    [StatelessWorker]
    internal sealed class WorkerGrain(GranaryOutbox outbox) : TaggedGrain(outbox);
}
