using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.Text.Json;
using Orleans;

namespace Granary.Orleans.Tests.Storage;

/// <summary>States whose properties do not show all that they hold, or that Json.NET cannot read back.</summary>
internal static class OrdinaryStates
{
    [GenerateSerializer]
    internal sealed record Line([property: Id(0)] string Article, [property: Id(1)] decimal Price = 0);

    internal sealed class Order
    {
        public int Number { get; set; }

        public IReadOnlyList<Line> Lines { get; set; } = [];

        public Dictionary<string, string> Notes { get; } = new(StringComparer.OrdinalIgnoreCase);

        public decimal Total => Lines.Sum(static line => line.Price);
    }

    internal sealed class Receipt
    {
        [Id(0)]
        private readonly List<Line> _lines = [];

        public IReadOnlyList<Line> Lines => _lines.AsReadOnly();

        public void Add(Line line) => _lines.Add(line);
    }

    internal sealed class Quote
    {
        private readonly List<string> _items = [];

        public IEnumerable<string> Short => _items.Where(static item => item.Length < 4);

        public IReadOnlyList<string> Lines => _items.AsReadOnly();

        public void Add(string line) => _items.Add(line);
    }

    internal sealed class Sum(int first, int second)
    {
        public int Total => first + second;

        public int Left => first;

        public int Right => second;
    }

    internal sealed class Draft
    {
        private string? _title;

        public int Edits { get; private set; }

        public string? Title { get => _title; set => (_title, Edits) = (value, Edits + 1); }
    }

    internal sealed class Topics
    {
        public static readonly IReadOnlyList<string> Defaults = new List<string> { "news" };

        public IReadOnlyList<string> Chosen { get; set; } = Defaults;
    }

    internal sealed class Tariff
    {
        public ImmutableDictionary<string, int> Cents { get; set; } =
            ImmutableDictionary.Create<string, int>(StringComparer.OrdinalIgnoreCase);

        public Dictionary<string, string> Fields { get; set; } = [];

        public PriorityQueue<string, int> Jobs { get; set; } = new();

        public JsonElement Body { get; set; }
    }

    internal sealed class Post
    {
        public List<Post> Answers { get; set; } = [];

        public static Post Thread(int levels)
        {
            var post = new Post();
            for (var level = 1; level < levels; level++)
            {
                post = new Post { Answers = [post] };
            }

            return post;
        }

        public int Levels()
        {
            var levels = 1;
            for (var post = this; post.Answers is [var answer]; post = answer)
            {
                levels++;
            }

            return levels;
        }
    }

    internal sealed class Shelf
    {
        private readonly List<string> _books = [];

        public Shelf() => View = _books.AsReadOnly();

        public ReadOnlyCollection<string> View { get; }

        public void Add(string book) => _books.Add(book);
    }

    internal sealed class Recent
    {
        private readonly Dictionary<string, LinkedListNode<string>> _nodes = [];
        private readonly LinkedList<string> _order = [];

        public void Add(string name) => _nodes[name] = _order.AddLast(name);

        public string Remove(string name)
        {
            _order.Remove(_nodes[name]);
            return string.Join(' ', _order);
        }
    }

    internal sealed class Catalog(IEqualityComparer<string>? comparer) : KeyedCollection<string, Line>(comparer)
    {
        protected override string GetKeyForItem(Line item) => item.Article;
    }

    /// <summary>Counts each call that a read must not make.</summary>
    internal sealed class Watched
    {
        private int _size;

        public Watched(int size) => Size = size;

        [field: ThreadStatic]
        public static int Calls { get; set; }

        public int Size
        {
            get
            {
                Calls++;
                return _size;
            }

            set => (_size, Calls) = (value, Calls + 1);
        }

        public int Twice => 2 * Size;
    }

    internal sealed class Person(string name)
    {
        public string Name { get; } = name;

        public HashSet<Person> Friends { get; set; } = [];

        public ImmutableHashSet<Person>? Fixed { get; set; }

        public int Version { get; set; }

        public override bool Equals(object? obj) => obj is Person other && (other.Name, other.Version) == (Name, Version);

        public override int GetHashCode() => HashCode.Combine(Name, Version);
    }
}
