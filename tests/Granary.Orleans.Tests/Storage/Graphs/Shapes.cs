using System.Collections;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.ComponentModel;
using System.Globalization;
using Orleans;

namespace Granary.Orleans.Tests.Storage.Graphs;

// These are classes as applications write them. Only the generator sets their fields.
#pragma warning disable CS0067, CS0169, CS0414, CS0649, CA1051, CA1812, CA1823, CA1852, IDE0032, IDE0044, IDE0051, IDE0052, IDE1006

/// <summary>The ways to hold one value.</summary>
internal static class Holders
{
    public static readonly Type[] All =
    [
        typeof(Settable<>), typeof(PrivateSetter<>), typeof(GetOnly<>), typeof(PublicField<>), typeof(BackedProperty<>),
        typeof(ReadOnlyBacked<>), typeof(OtherName<>), typeof(OtherNameWithSetter<>), typeof(PrivateOnly<>), typeof(WithId<>),
        typeof(Primary<>), typeof(Positional<>), typeof(PositionalStruct<>), typeof(Derived<>), typeof(Shadowing<>), typeof(Counting<>),
        typeof(FieldKeyword<>), typeof(ViewOfList<>), typeof(ViewWithOtherName<>), typeof(Bag<>), typeof(LabeledList<>),
        typeof(PlainList<>), typeof(NamedMap<>), typeof(Ring<>), typeof(Validating<>), typeof(Notifying<>), typeof(PropertyWithId<>),
    ];

    internal sealed class Settable<T>
    {
        public T? Value { get; set; }
    }

    internal sealed class PrivateSetter<T>
    {
        public T? Value { get; private set; }
    }

    internal sealed class GetOnly<T>(T value)
    {
        public T Value { get; } = value;
    }

    internal struct PublicField<T>
    {
        public T Value;
    }

    internal sealed class BackedProperty<T>
    {
        private T? _value;

        public T? Value { get => _value; set => _value = value; }
    }

    internal sealed class ReadOnlyBacked<T>
    {
        private readonly T? _value;

        public T? Value => _value;
    }

    internal sealed class OtherName<T>
    {
        private T? _kept;

        public T? Value => _kept;
    }

    internal sealed class OtherNameWithSetter<T>
    {
        private T? _kept;

        public T? Value { get => _kept; set => _kept = value; }
    }

    internal sealed class PrivateOnly<T>
    {
        private T? _first;
        private T? _second;
    }

    internal sealed class WithId<T>
    {
        [Id(0)]
        private T? _value;
    }

    internal sealed class PropertyWithId<T>
    {
        private T? _kept;

        [Id(0)]
        private T? Value { get => _kept; set => _kept = value; }
    }

    internal sealed class Primary<T>(T value)
    {
        public T Value => value;
    }

    internal sealed record Positional<T>(T Value, string Name)
    {
        public int Extra { get; init; } = 7;
    }

    internal readonly record struct PositionalStruct<T>(T Value);

    internal class Base<T>
    {
        private int _count;

        public T? Value { get; protected set; }
    }

    internal sealed class Derived<T> : Base<T>
    {
        public T? Other { get; init; }
    }

    internal sealed class Shadowing<T> : Base<T>
    {
        private string? _count;

        public new long Value { get; set; }
    }

    internal sealed class Counting<T>
    {
        private T? _value;

        public int Edits { get; private set; }

        public T? Value { get => _value; set => (_value, Edits) = (value, Edits + 1); }
    }

    internal sealed class FieldKeyword<T>
    {
        public T? Value { get; set => field = value; }

        public string Name { get => field ?? "none"; set => field = value?.Trim(); }
    }

    internal sealed class ViewOfList<T>
    {
        private readonly List<T> _items = [];

        public IReadOnlyList<T> Items => _items.AsReadOnly();
    }

    internal sealed class ViewWithOtherName<T>
    {
        private readonly List<T> _all = [];

        public IReadOnlyList<T> Lines => _all;

        public int Count => _all.Count;
    }

    internal sealed class Bag<T> : IEnumerable<T>
    {
        private readonly List<T> _items;

        public Bag(IEnumerable<T> items) => _items = [.. items];

        public IEnumerator<T> GetEnumerator() => _items.GetEnumerator();

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
    }

    internal sealed class LabeledList<T> : List<T>
    {
        public string? Label { get; set; }
    }

    internal sealed class PlainList<T> : Collection<T>;

    internal sealed class NamedMap<T>() : Dictionary<string, T>(StringComparer.OrdinalIgnoreCase);

    internal sealed class Ring<T> : IEnumerable<T>
    {
        private readonly Queue<T> _items = [];
        private int _capacity;

        public IEnumerator<T> GetEnumerator() => _items.GetEnumerator();

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
    }

    internal sealed class Validating<T>
    {
        public Validating(T value, int count)
        {
            ArgumentOutOfRangeException.ThrowIfNegative(count);
            (Value, Count) = (value, count);
        }

        public T Value { get; }

        public int Count { get; private set; }
    }

    internal sealed class Notifying<T> : INotifyPropertyChanged
    {
        private readonly Lock _gate = new();

        public event PropertyChangedEventHandler? PropertyChanged;

        public T? Value { get; set; }
    }
}

/// <summary>Values, hierarchies and graphs.</summary>
internal static class Shapes
{
    internal enum Color
    {
        Red,
        Green = 5,
    }

    [Flags]
    internal enum Rights : ulong
    {
        None = 0,
        Read = 1,
        Write = 1UL << 63,
    }

    internal interface IFigure;

    internal abstract record Figure(string Name) : IFigure;

    [GenerateSerializer]
    internal sealed record Circle(string Name, double Radius) : Figure(Name);

    internal sealed record Group(string Name, List<Figure> Parts) : Figure(Name);

    internal readonly record struct Dot(int X) : IFigure;

    internal sealed record Cat(string Name);

    internal sealed record Dog(int Tricks);

    internal union Pet(Cat, Dog, int);

    internal readonly struct Cents(long cents)
    {
        private readonly long _cents = cents;

        public decimal Euros => _cents / 100m;
    }

    internal sealed class Scaled
    {
        private int _age;

        public int Age { get => _age ^ 1; set => _age = value ^ 1; }
    }

    internal sealed record Key(string Region, int Number);

    [TypeConverter(typeof(CodeConverter))]
    internal readonly record struct Code(int Number);

    internal sealed class Node
    {
        private Node? _hidden;

        public int Number { get; set; }

        public Node? Next { get; set; }

        public List<Node>? Children { get; set; }

        public Node[]? Peers { get; set; }

        public ImmutableList<Node>? History { get; set; }

        public Dictionary<string, Node>? ByName { get; set; }

        public object? Anything { get; set; }
    }

    internal sealed class Linked
    {
        public Linked? Left { get; set; }

        public Linked? Right { get; set; }

        public List<Linked>? More { get; set; }
    }

    internal sealed class Twins
    {
        public List<int>? First { get; set; }

        public IList<int>? Second { get; set; }

        public IReadOnlyList<int>? Third { get; set; }

        public int[]? Left { get; set; }

        public int[]? Right { get; set; }

        public Queue<int>? Waiting { get; set; }

        public Queue<int>? AlsoWaiting { get; set; }

        public HashSet<string>? Tags { get; set; } = new(StringComparer.OrdinalIgnoreCase);

        public ISet<string>? MoreTags { get; set; }
    }

    internal sealed class ByLength : IComparer<string>, IEqualityComparer<string>
    {
        public int Compare(string? x, string? y) => (x?.Length ?? -1).CompareTo(y?.Length ?? -1);

        public bool Equals(string? x, string? y) => Compare(x, y) == 0;

        public int GetHashCode(string obj) => obj.Length;
    }

    private sealed class CodeConverter : TypeConverter
    {
        public override bool CanConvertFrom(ITypeDescriptorContext? context, Type sourceType) => sourceType == typeof(string);

        public override object ConvertFrom(ITypeDescriptorContext? context, CultureInfo? culture, object value) =>
            new Code(int.Parse(((string)value)[1..], CultureInfo.InvariantCulture));

        public override object ConvertTo(ITypeDescriptorContext? context, CultureInfo? culture, object? value, Type destinationType) =>
            FormattableString.Invariant($"C{((Code)value!).Number}");
    }
}
