using Granary.Orleans.Activations;
using Granary.Orleans.Moving;
using Granary.Orleans.Moving.Phases;
using Granary.Orleans.Storage;
using Granary.Orleans.Tests.Activations;
using Granary.Orleans.Tests.OneTxn;
using Granary.Orleans.Tests.Queues;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Runtime.Hosting;
using Orleans.Serialization;
using Orleans.Serialization.Serializers;
using Orleans.Storage;
using static Granary.Orleans.Tests.GrainStorageTests;

namespace Granary.Orleans.Tests.Moving;

/// <summary>The interleavings of a move with other activations, which a scripted old provider makes exact.</summary>
public sealed class MovingGrainStorageTests(BothServers servers)
{
    private const int PieceBytes = 1000;

    private static readonly GrainId Grain = GrainId.Create("test", "moved");
    private static readonly ServiceProvider Services =
        new ServiceCollection().AddSerializer().AddLogging().AddMetrics().AddSingleton(StoreFaultLog.None).BuildServiceProvider();

    private readonly IOptions<ClusterOptions> _cluster = Options.Create(new ClusterOptions { ServiceId = $"{Guid.NewGuid():N}" });
    private readonly OldProvider _old = new();

    [Theory]
    [InlineData(Product.Etcd, 10)]
    [InlineData(Product.Granary, 10)]
    [InlineData(Product.Granary, 3 * PieceBytes)]
    public async Task A_slow_move_does_not_revive_a_state_that_another_activation_has_cleared(Product product, int bytes)
    {
        await using var client = new GranaryClient(servers.Of(product).Address);
        var storage = Storage(client);
        _old.State = new Blob(new byte[bytes]);
        _old.DuringNextRead = async () => await storage.ClearStateAsync("s", Grain, await Read(storage));

        Assert.False((await Read(storage)).RecordExists);
        Assert.False((await Read(storage)).RecordExists);
    }

    [Fact]
    public async Task A_slow_move_does_not_revive_a_state_after_the_move_has_finished()
    {
        await using var client = new GranaryClient(servers.Of(Product.Granary).Address);
        _old.State = new Blob([1]);
        _old.DuringNextRead = () => client.PutAsync(new MoveKeys(_cluster).Finished(new MovedData("Default")), default);

        Assert.False((await Read(Storage(client))).RecordExists);
    }

    [Fact]
    public async Task A_slow_move_returns_what_another_activation_has_saved()
    {
        await using var client = new GranaryClient(servers.Of(Product.Granary).Address);
        var storage = Storage(client);
        var fast = new GrainState<Blob>();
        _old.State = new Blob([1]);
        _old.DuringNextRead = async () =>
        {
            fast = await Read(storage);
            fast.State = new Blob([2]);
            await storage.WriteStateAsync("s", Grain, fast);
        };

        var slow = await Read(storage);

        Assert.Equal((2, fast.ETag), (slow.State!.Bytes[0], slow.ETag));
    }

    [Theory]
    [InlineData(false, null)]
    [InlineData(true, null)]
    [InlineData(true, "an ETag of the old provider")]
    public async Task A_writer_that_has_not_read_the_old_state_conflicts_with_it(bool clears, string? etag)
    {
        await using var client = new GranaryClient(servers.Of(Product.Granary).Address);
        var storage = Storage(client);
        var blind = new GrainState<Blob>(new Blob([2]), etag);
        _old.State = new Blob([1]);

        await Assert.ThrowsAsync<InconsistentStateException>(
            () => clears ? storage.ClearStateAsync("s", Grain, blind) : storage.WriteStateAsync("s", Grain, blind));

        Assert.Equal([1], (await Read(storage)).State!.Bytes);
    }

    [Fact]
    public async Task A_new_grain_asks_the_old_provider_once_and_its_read_stores_nothing()
    {
        await using var client = new GranaryClient(servers.Of(Product.Granary).Address);
        var storage = Storage(client);

        var state = await Read(storage);
        var keys = KeyRange.Prefix($"orleans/{_cluster.Value.ServiceId}/");
        Assert.Empty((await client.RangeAsync(keys, cancellationToken: TestContext.Current.CancellationToken)).KeyValues);
        state.State = new Blob([1]);
        await storage.WriteStateAsync("s", Grain, state);
        await storage.ClearStateAsync("s", Grain, await Read(storage));
        await Read(storage);

        Assert.Equal(1, _old.Reads);
    }

    [Fact]
    public async Task A_failure_of_the_old_provider_fails_the_read_and_is_not_remembered()
    {
        await using var client = new GranaryClient(servers.Of(Product.Granary).Address);
        var storage = Storage(client);
        _old.State = new Blob([1]);
        _old.DuringNextRead = static () => throw new TimeoutException();

        await Assert.ThrowsAsync<TimeoutException>(() => Read(storage));

        Assert.Equal([1], (await Read(storage)).State!.Bytes);
    }

    [Fact]
    public async Task A_state_moves_from_a_provider_that_reports_it_only_by_its_ETag()
    {
        await using var client = new GranaryClient(servers.Of(Product.Granary).Address);
        _old.State = new Blob([1]);
        _old.SetsRecordExists = false;

        Assert.True((await Read(Storage(client))).RecordExists);
    }

    [Fact]
    public async Task A_state_that_a_full_store_could_not_take_is_cleared_only_by_the_txn_of_a_handler()
    {
        const string Unstorable = "unstorable";
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        _old.State = new Draft { Name = Unstorable };
        var host = await cluster.AddAccountSilo(silo => silo.Services.AddGrainStorage("Default", (all, _) =>
            Storage(all.GetRequiredService<IGranaryClient>(), all, all.GetRequiredService<UnitsOfWork>().Of)));
        host.Calls().OnWrite = static request => FaultyCalls.HasKey(request, Unstorable)
            ? throw new GranaryException(ErrorTexts.StoreFull, StatusCode.ResourceExhausted, mayHaveHappened: false)
            : Task.FromResult(WriteFault.None);
        List<string?> etags = [];

        await cluster.Handle(async grain =>
        {
            await grain.Draft.ClearStateAsync();
            etags.Add(grain.Draft.Etag);
            await (etags.Count == 1 ? Task.FromException(new FormatException()) : Task.CompletedTask);
        });

        Assert.Equal([MovingGrainStorage.UnmovedETag, MovingGrainStorage.UnmovedETag], etags);
        await cluster.Call(static async grain =>
        {
            await grain.Draft.ReadStateAsync();
            Assert.False(grain.Draft.RecordExists);
        });
    }

    private static async Task<GrainState<Blob>> Read(MovingGrainStorage storage)
    {
        var state = new GrainState<Blob>();
        await storage.ReadStateAsync("s", Grain, state);
        return state;
    }

    private MovingGrainStorage Storage(IGranaryClient client, IServiceProvider? silo = null, UnitSource? units = null)
    {
        var serializer = new OrleansGrainStorageSerializer((silo ?? Services).GetRequiredService<Serializer>());
        var options = new GranaryGrainStorageOptions { PieceBytes = PieceBytes, GrainStorageSerializer = serializer };
        var activators = (silo ?? Services).GetRequiredService<IActivatorProvider>();
        var own = new GranaryGrainStorage("Default", options, client, _cluster, activators, StoreFaultLog.None, units);
        var usage = ActivatorUtilities.CreateInstance<OldStoreUsage>(Services);
        var storages = new StoragePair("Default", own, serializer, _old);
        return new MovingGrainStorage(storages, client, new MoveKeys(_cluster), usage, StoreFaultLog.None);
    }

    private sealed class OldProvider : IGrainStorage
    {
        public object? State { get; set; }

        public Func<Task>? DuringNextRead { get; set; }

        public bool SetsRecordExists { get; set; } = true;

        public int Reads { get; private set; }

        public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
        {
            var during = DuringNextRead;
            DuringNextRead = null;
            Reads++;
            await (during?.Invoke() ?? Task.CompletedTask);
            grainState.State = (T?)State;
            grainState.RecordExists = SetsRecordExists && State is not null;
            grainState.ETag = State is null ? null : "old";
        }

        public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) => throw new NotSupportedException();

        public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) => throw new NotSupportedException();
    }
}
