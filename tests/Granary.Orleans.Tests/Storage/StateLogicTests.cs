using System.Collections;
using System.Collections.ObjectModel;
using System.Runtime.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Newtonsoft.Json;
using Orleans.Storage;

namespace Granary.Orleans.Tests.Storage;

#pragma warning disable CS0169, CA1823, IDE0044, IDE0051 // Some fields only make a read run the code of their class.

/// <summary>The constructors, setters and overrides of a state change neither its stored data nor a shared object.</summary>
public sealed class StateLogicTests
{
    private static readonly IServiceProvider Silo = StateSerializers.BuildSilo();
    private static readonly IGrainStorageSerializer Ours = StateSerializers.Of(Silo);
    private static readonly IGrainStorageSerializer OfOrleans = Silo.GetRequiredService<IGrainStorageSerializer>();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_setter_does_not_change_a_shared_initial_object(bool isOfOrleans)
    {
        var user = new User();
        user.Customize();
        user.Email = "ann";

        var read = Ours.Deserialize<User>((isOfOrleans ? OfOrleans : Ours).Serialize(user))!;

        Assert.Equal(("ann", "ANN", "none"), (read.Email, read.Upper(), Preferences.Default.Addresses[0]));
    }

    [Fact]
    public void A_setter_does_not_change_a_shared_initial_object_after_a_constructor_with_parameters()
    {
        var guest = new Guest("ann");
        guest.Customize();
        guest.Email = "ann";

        Assert.Equal(("ann", "none"), (RoundTrip(guest).Email, Guest.Default.Addresses[0]));
    }

    [Fact]
    public void A_constructor_does_not_change_its_stored_arguments()
    {
        var (cart, sorted) = (new Cart(), new Sorted([1]));
        cart.Lines.Add(new Line(cart, 5));
        sorted.Items.Add(0);

        var read = RoundTrip(cart);

        Assert.Equal((5, "5"), (read.Total, read.Lines.Single().Label));
        Assert.Equal([1, 0], RoundTrip(sorted).Items);
    }

    [Fact]
    public void A_collection_is_filled_without_its_overrides()
    {
        var (newest, capped) = (new NewestFirst { 1, 2 }, new Capped(3) { 1, 2 });

        Assert.Equal([2, 1], RoundTrip(newest).ToList());
        Assert.Equal([2, 1], Ours.Deserialize<NewestFirst>(OfOrleans.Serialize(newest))!.ToList());
        Assert.Equal([1, 2], RoundTrip(capped).ToList());
        Assert.Equal(2, RoundTrip(new Doubling { 1 })[0]);
    }

    [Fact]
    public void A_key_may_depend_on_a_field_of_its_collection()
    {
        var read = RoundTrip(new ByPrefix(2) { "abc" });

        Assert.Equal(("abc", 1), (read["ab"], read.Indexed()));
        Assert.Throws<ArgumentException>(() => read.Add("abd"));
    }

    [Fact]
    public void An_override_restores_only_what_is_excluded()
    {
        var ledger = new Ledger { new Entry(), new Entry() };
        ledger.RemoveAt(0);

        var read = RoundTrip(ledger);
        read.Add(new Entry());

        Assert.Equal([2, 3], read.Select(static entry => entry.Number));
        Assert.Same(read, read[0].Owner);
    }

    [Fact]
    public void The_items_of_Orleans_text_are_not_dropped()
    {
        var text = OfOrleans.Serialize(new Ring().Push(1).Push(2));

        var failure = Assert.Throws<InvalidOperationException>(() => Ours.Deserialize<Ring>(text));

        Assert.Contains("constructor", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_deserialization_callback_runs() => Assert.Equal(9, RoundTrip(new Squared { Side = 3 }).Area);

    private static T RoundTrip<T>(T state) => Ours.Deserialize<T>(Ours.Serialize(state))!;

    private sealed class Preferences
    {
        public static readonly Preferences Default = new();

        public List<string> Addresses { get; } = ["none"];
    }

    private sealed class User
    {
        private Preferences _preferences = Preferences.Default;

        [NonSerialized]
        private string? _cache;

        public string Email
        {
            get => _preferences.Addresses[0];
            set
            {
                if (value != Email)
                {
                    (_preferences.Addresses[0], _cache) = (value, value.ToUpperInvariant());
                }
            }
        }

        public void Customize() => _preferences = new Preferences();

        public string? Upper() => _cache;
    }

    private sealed class Guest(string name)
    {
        public static readonly Preferences Default = new();

        private Preferences _preferences = Default;

        [NonSerialized]
        private string? _cache;

        public string Name { get; } = name;

        public string Email { get => _preferences.Addresses[0]; set => _preferences.Addresses[0] = value; }

        public void Customize() => _preferences = new Preferences();
    }

    private sealed class Cart
    {
        public int Total { get; set; }

        public List<Line> Lines { get; } = [];
    }

    private sealed class Line
    {
        public Line(Cart cart, int price)
        {
            (Cart, Price, Label) = (cart, price, $"{price}");
            cart.Total += price;
        }

        public Cart Cart { get; }

        public int Price { get; }

        [JsonIgnore]
        public string Label { get; }
    }

    private sealed class Sorted
    {
        [NonSerialized]
        private int _cache;

        public Sorted(List<int> items)
        {
            items.Sort();
            Items = items;
        }

        public List<int> Items { get; }
    }

    private sealed class NewestFirst : Collection<int>
    {
        protected override void InsertItem(int index, int item) => base.InsertItem(0, item);
    }

    private sealed class Capped(int max) : ObservableCollection<int>
    {
        protected override void InsertItem(int index, int item)
        {
            base.InsertItem(index, item);
            if (Count > max)
            {
                RemoveAt(0);
            }
        }
    }

    private sealed class Doubling : ArrayList
    {
        public override int Add(object? value) => base.Add(2 * (int)value!);
    }

    private sealed class ByPrefix(int length) : KeyedCollection<string, string>
    {
        public int? Indexed() => Dictionary?.Count;

        protected override string GetKeyForItem(string item) => item[..length];
    }

    private sealed class Entry
    {
        public int Number { get; set; }

        [JsonIgnore]
        public Ledger? Owner { get; set; }
    }

    private sealed class Ledger : Collection<Entry>
    {
        private int _last;

        protected override void InsertItem(int index, Entry item)
        {
            (item.Number, item.Owner) = (++_last, this);
            base.InsertItem(index, item);
        }
    }

    private sealed class Ring : IEnumerable<int>
    {
        private readonly int[] _slots = new int[3];
        private int _count;

        public Ring Push(int item)
        {
            _slots[_count++] = item;
            return this;
        }

        public IEnumerator<int> GetEnumerator() => _slots.Take(_count).GetEnumerator();

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
    }

    private sealed class Squared : IDeserializationCallback
    {
        public int Side { get; set; }

        [JsonIgnore]
        public int Area { get; private set; }

        public void OnDeserialization(object? sender) => Area = Side * Side;
    }
}
