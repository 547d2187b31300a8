using System.Text.Json;
using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Hosting.Internal;
using Orleans.Storage;

namespace Granary.Orleans.Tests.Models;

/// <summary>A release finds the states and items of another's grain classes, or does not start.</summary>
public sealed class ChangedClassTests(BothServers servers) : IAsyncDisposable
{
    private const string Here = "Granary.Orleans.Tests.Models.ChangedClassTests";

    private static readonly GrainId Ann = GrainId.Create("patron", "ann");

    private readonly QueueCluster _cluster = new(servers.Of(Product.Granary).Address);

    public interface IPatron : IGrainWithStringKey;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_renamed_class_or_state_is_refused_until_it_is_declared()
    {
        await _cluster.Deploy(typeof(PatronGrain));
        await _cluster.Change<Patron>(static _ => new Patron("ann@example.com"), Ann);

        Assert.Matches(
            $@"PatronGrain is gone. If {Here}.ReaderGrain replaces it, add \[GrainType\(""patron""\)\].*Removal\(""{Here}.PatronGrain""\)",
            Assert.Single(await _cluster.Refusal(typeof(ReaderGrain))));
        Assert.Matches(
            @"lost the state 'state'.*\[PersistentState\(""state"", ""Default""\)\]",
            Assert.Single(await _cluster.Refusal(typeof(ProfileGrain))));

        await _cluster.Deploy(typeof(ProfileGrain), static silo => silo.AddGranaryRemoval($"{Here}.ProfileGrain.state"));
        await _cluster.Deploy(typeof(ReaderGrain), static silo => silo.AddGranaryRemoval($"{Here}.PatronGrain"));
    }

    [Fact, Trait(Tier.Name, Tier.Native)]
    public async Task A_silo_without_a_class_and_another_program_start()
    {
        await _cluster.Deploy(typeof(PatronGrain));
        await _cluster.Change<Patron>(static _ => new Patron("ann@example.com"), Ann);

        await _cluster.Join(grainClass: null);
        await _cluster.Join(typeof(OldPostman));
        await _cluster.Join(typeof(NewPostman), static silo =>
            silo.Services.AddSingleton<IHostEnvironment>(new HostingEnvironment { ApplicationName = "Mail" }));

        Assert.Equal(4, await _cluster.CountKeys($"orleans/{_cluster.Id}/model/programs/"));
    }

    [Fact]
    public async Task A_renamed_subscriber_is_refused_without_any_data()
    {
        await _cluster.Deploy(typeof(OldPostman));

        Assert.Contains("[GrainType(\"oldpostman\")]", Assert.Single(await _cluster.Refusal(typeof(NewPostman))), StringComparison.Ordinal);
    }

    [Fact, Trait(Tier.Name, Tier.Native)]
    public async Task The_items_of_a_former_namespace_become_dead_letters_until_its_removal_is_declared()
    {
        await _cluster.Deploy(typeof(OldPostman));
        await _cluster.Deploy(typeof(ParcelPostman));

        await _cluster.Stream<string>("a", "letters").OnNextAsync("kept");
        await _cluster.AwaitEntries(0);
        Assert.Contains("AddGranaryRemoval(\"letters\")", Assert.Single(await _cluster.ListLetters()).Error, StringComparison.Ordinal);

        await _cluster.Deploy(typeof(ParcelPostman), static silo => silo.AddGranaryRemoval("letters"));
        await _cluster.Stream<string>("a", "letters").OnNextAsync("dropped");
        await _cluster.AwaitEntries(0);
        Assert.Single(await _cluster.ListLetters());
    }

    [Fact, Trait(Tier.Name, Tier.Native)]
    public async Task A_silo_without_the_class_indexes_its_states_by_the_record()
    {
        var api = await _cluster.Deploy(grainClass: null, AddIndex);
        await _cluster.Join(typeof(PatronGrain), AddIndex);
        await _cluster.Stop(_cluster.Hosts[1]);

        await _cluster.Store.PutAsync(
            $"orleans/{_cluster.Id}/storage/Default/state/{Ann}/state", """{"Email":"ann@example.com"}""", cancellationToken: Cancellation);

        var found = api.Services.GetRequiredService<GrainStates>().Find<Patron>("email", "ann@example.com");
        Assert.Equal(Ann, Assert.Single(await found.ToListAsync(Cancellation)).GrainId);

        static void AddIndex(ISiloBuilder silo) => silo.AddGranaryIndex<Patron>("email", static patron => patron.Email, unique: true)
            .Services.AddSingleton<IGrainStorageSerializer, PlainJson>();
    }

    private sealed record Patron(string? Email);

    private sealed class PatronGrain : Grain<Patron>, IPatron;

    private sealed class ReaderGrain : Grain<Patron>, IPatron;

    [GrainType("patron")]
    private sealed class ProfileGrain([PersistentState("profile")] IPersistentState<Patron> profile) : Grain, IPatron
    {
        public IPersistentState<Patron> Profile => profile;
    }

    private abstract class Postman : Grain<int>, IGrainWithStringKey, IQueueHandler<string>
    {
        public Task HandleAsync(string item, StreamId stream) => Task.FromResult(State++);
    }

    [ImplicitStreamSubscription("letters")]
    private sealed class OldPostman : Postman;

    [ImplicitStreamSubscription("letters")]
    private sealed class NewPostman : Postman;

    [GrainType("oldpostman"), ImplicitStreamSubscription("parcels")]
    private sealed class ParcelPostman : Postman;

    private sealed class PlainJson : IGrainStorageSerializer
    {
        public BinaryData Serialize<T>(T? input) => new(JsonSerializer.SerializeToUtf8Bytes(input));

        public T? Deserialize<T>(BinaryData input) => JsonSerializer.Deserialize<T>(input.ToMemory().Span);
    }
}
