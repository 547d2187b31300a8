using System.Collections.Immutable;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Newtonsoft.Json;
using Orleans;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Serialization.Configuration;
using Orleans.Storage;
using static Granary.Orleans.Tests.Storage.EncapsulatedStates;
using static Granary.Orleans.Tests.Storage.PlainStates;

namespace Granary.Orleans.Tests.Storage;

/// <summary>The serializer of a provider for which the application has chosen none. Earlier releases use Orleans' own.</summary>
public sealed class StateSerializerTests
{
    private static readonly IServiceProvider Silo = Build(static _ => { });
    private static readonly IGrainStorageSerializer Ours = StateSerializers.Of(Silo);
    private static readonly IGrainStorageSerializer OfOrleans = Silo.GetRequiredService<IGrainStorageSerializer>();

    private static Voucher UsedUp => new() { IsValid = false, Uses = 0, Owner = null, Day = default, Spare = { Count = 0 } };

    [Fact]
    public void Default_values_replace_the_initializers()
    {
        var read = RoundTrip(Ours, UsedUp);

        Assert.Equal((false, 0, null, default, 0), (read.IsValid, read.Uses, read.Owner, read.Day, read.Spare.Count));
    }

    [Fact]
    public void Each_serializer_reads_the_states_of_the_other()
    {
        var friend = Silo.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>("friend");
        var filled = new Awkward { Number = 2, Friend = friend, Address = IPAddress.Parse("127.0.0.1"), Name = "a", Size = 3 };
        foreach (var state in (Awkward[])[new() { Number = 1 }, filled])
        {
            Awkward[] read =
            [
                OfOrleans.Deserialize<Awkward>(Ours.Serialize(state))!,
                Ours.Deserialize<Awkward>(OfOrleans.Serialize(state))!,
                RoundTrip(Ours, state),
            ];
            Assert.All(read, one => Assert.Equal(MembersOf(state), MembersOf(one)));
        }

        static object MembersOf(Awkward state) => (state.Number, state.Friend, state.Address, state.Name, state.Size);
    }

    [Fact]
    public void A_plain_class_is_read_with_the_types_that_it_declares()
    {
        var state = new Plain { Guests = new List<Guest> { new("a") }, Rooms = { [1] = [new Guest("b")] }, Place = new Spot(4) };
        Assert.Throws<JsonSerializationException>(() => RoundTrip(OfOrleans, state));

        foreach (var read in (Plain[])[RoundTrip(Ours, state), Ours.Deserialize<Plain>(OfOrleans.Serialize(state))!])
        {
            Assert.Equal(("a", "b", 4), (read.Guests![0].Name, read.Rooms[1][0].Name, read.Place!.Value.X));
        }
    }

    [Fact]
    public void A_type_that_only_the_text_names_is_neither_written_nor_read()
    {
        object[] strangers = [new Stranger(), new List<Stranger> { new() }, new Stranger[1]];
        foreach (var state in strangers.Select(static stranger => new Plain { Anything = stranger }))
        {
            var refusal = Assert.Throws<InvalidOperationException>(() => Ours.Serialize(state));
            Assert.Contains(nameof(Stranger), refusal.Message, StringComparison.Ordinal);
            Assert.Contains("[GenerateSerializer]", refusal.Message, StringComparison.Ordinal);
            Assert.Throws<InvalidOperationException>(() => Ours.Deserialize<Plain>(OfOrleans.Serialize(state)));
        }
    }

    [Fact]
    public void Equal_states_have_equal_texts() => Assert.Equal(Ours.Serialize(UsedUp).ToString(), Ours.Serialize(UsedUp).ToString());

    [Fact]
    public void A_stack_keeps_its_order()
    {
        Assert.Equal([2, 1], RoundTrip(Ours, new Stack<int>([1, 2])).ToList());
        Assert.Equal([2, 1], RoundTrip(Ours, new System.Collections.Concurrent.ConcurrentStack<int>([1, 2])).ToList());
        Assert.Equal([2, 1], RoundTrip(Ours, System.Collections.Immutable.ImmutableStack.Create(1, 2)).ToList());
    }

    [Fact]
    public void Members_without_a_public_setter_are_read()
    {
        Assert.Equal("1 owner 7 False a 7 7 7 entry note 7 7 7", RoundTrip(Ours, new Account(7)).Describe());
        Assert.Equal(0, Money.Zero.Amount);
    }

    [Fact]
    public void A_class_with_constructor_parameters_keeps_the_comparer_of_its_collection()
    {
        var read = RoundTrip(Ours, new Labeled("a") { Labels = { "Red" } });

        Assert.Equal(("a", true), (read.Name, read.Labels.Contains("RED")));
    }

    [Fact]
    public void Initializers_add_nothing_to_a_stored_state_and_a_shared_instance_stays_unchanged()
    {
        var state = new Initialized { Roles = ["admin"], Volume = new Setting { Level = 9 } };
        state.Flags.Clear();

        var read = RoundTrip(Ours, state);

        Assert.Equal(("admin", 0, 9, 1), (string.Join(',', read.Roles), read.Flags.Count, read.Volume.Level, Setting.Default.Level));
    }

    [Fact]
    public void A_hidden_member_that_cannot_be_read_is_refused_and_skipped_only_in_the_text_of_an_earlier_release()
    {
        var state = Holder.Of(new List<object> { new Stranger() });
        var refusal = Assert.Throws<InvalidOperationException>(() => Ours.Serialize(state));
        Assert.Contains("[JsonIgnore]", refusal.Message, StringComparison.Ordinal);

        var earlier = Ours.Deserialize<Holder>(OfOrleans.Serialize(state))!;
        Assert.Equal((null, 1), (earlier.Content, earlier.Count));

        var renamed = Ours.Serialize(Holder.Of(new Stock())).ToString().Replace(nameof(Stock), "Gone", StringComparison.Ordinal);
        Assert.Throws<InvalidOperationException>(() => Ours.Deserialize<Holder>(new BinaryData(renamed)));
        Assert.Throws<InvalidOperationException>(
            () => Ours.Deserialize<Holder>(OfOrleans.Serialize(new Holder { Anything = new Stranger() })));
    }

    [Fact]
    public void A_declared_type_that_the_application_forbids_is_not_read()
    {
        var serializer = StateSerializers.Of(Build(static services => services.AddSingleton<ITypeFilter, NoGuests>()));

        Assert.Throws<InvalidOperationException>(() => serializer.Deserialize<Guest>(Ours.Serialize(new Guest("a"))));
    }

    [Fact]
    public void The_applications_serializer_wins()
    {
        Action<IServiceCollection>[] choices =
        [
            static services => services.AddSingleton<IGrainStorageSerializer, OrleansGrainStorageSerializer>(),
            static services => services.AddKeyedSingleton<IGrainStorageSerializer, OrleansGrainStorageSerializer>("Default"),
            static services => services.AddOptions<GranaryGrainStorageOptions>("Default").Configure<Serializer>(
                static (options, binary) => options.GrainStorageSerializer = new OrleansGrainStorageSerializer(binary)),
        ];

        Assert.All(choices, static choice => Assert.IsType<OrleansGrainStorageSerializer>(StateSerializers.Of(Build(choice))));
    }

    private static T RoundTrip<T>(IGrainStorageSerializer serializer, T state) => serializer.Deserialize<T>(serializer.Serialize(state))!;

    private static IServiceProvider Build(Action<IServiceCollection> configure) => StateSerializers.BuildSilo(
        services => configure(services.Configure<TypeManifestOptions>(static types => types.AddAllowedType(typeof(Awkward)))));

    [GenerateSerializer]
    internal sealed class Voucher
    {
        [Id(0)]
        public bool IsValid { get; set; } = true;

        [Id(1)]
        public int Uses { get; set; } = 3;

        [Id(2)]
        public string? Owner { get; set; } = "anyone";

        [Id(3)]
        public DayOfWeek Day { get; set; } = DayOfWeek.Friday;

        [Id(4)]
        public Stock Spare { get; set; } = new() { Count = 5 };
    }

    [GenerateSerializer]
    internal sealed class Stock
    {
        [Id(0)]
        public int Count { get; set; }
    }

    /// <summary>Its members' default values break a converter, a setter or the writer.</summary>
    internal sealed class Awkward
    {
        public int Number { get; set; }

        public ICounterGrain? Friend { get; set; }

        public IPAddress? Address { get; set; }

        public GrainId Grain { get; set; }

        public ImmutableArray<int> Numbers { get; set; }

        public Spot Place { get; set; }

        [JsonProperty(Required = Required.DisallowNull)]
        public string? Note { get; set; }

        public string? Name { get; set => field = value!.Trim(); }

        public int Size { get; set => field = value > 0 ? value : throw new ArgumentOutOfRangeException(nameof(value)); }
    }

    private sealed class NoGuests : ITypeFilter
    {
        public bool? IsTypeAllowed(Type type) => type == typeof(Guest) ? false : null;
    }
}
