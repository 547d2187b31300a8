using Orleans;

namespace Granary.Orleans.Tests.Storage;

/// <summary>States whose data has no public setter.</summary>
internal static class EncapsulatedStates
{
    internal abstract class Entity
    {
        public int Version { get; private set; }

        public void Touch() => Version++;
    }

    internal sealed class Account : Entity
    {
        private readonly List<string> _entries = [];
        private readonly List<string> _notes = [];
        private readonly long _cents;

        [Id(0)]
        private readonly int _secret;

        public Account()
        {
        }

        public Account(int seed)
        {
            Owner = $"owner {seed}";
            Number = seed;
            IsOpen = false;
            Limit = Money.Of(seed);
            Pin = seed;
            Trimmed = " a ";
            Tags["Tag"] = seed;
            _entries.Add("entry");
            _notes.Add("note");
            _cents = 100 * seed;
            _secret = seed;
            Touch();
        }

        public string? Owner { get; private set; }

        public bool IsOpen { get; internal set; } = true;

        public string? Trimmed { get => field ?? ""; private set => field = value?.Trim(); }

        public Money Limit { get; private init; } = Money.Zero;

        public Dictionary<string, int> Tags { get; } = new(StringComparer.OrdinalIgnoreCase);

        [Id(1)]
        public int Number { get; }

        public IReadOnlyList<string> Entries => _entries;

        public IReadOnlyList<string> Notes => _notes.AsReadOnly();

        public decimal Cents => _cents / 100m;

        [Id(2)]
        private int Pin { get; }

        public string Describe() =>
            $"{Version} {Owner} {IsOpen} {Trimmed} {Limit.Amount} {Tags.GetValueOrDefault("TAG")} {Number} {string.Join(',', Entries)} "
            + $"{string.Join(',', Notes)} {Cents} {_secret} {Pin}";
    }

    internal sealed class Money
    {
        private Money(int amount) => Amount = amount;

        public static Money Zero { get; } = new(0);

        public int Amount { get; }

        public static Money Of(int amount) => new(amount);
    }

    internal sealed class Labeled(string name)
    {
        public string Name => name;

        public HashSet<string> Labels { get; } = new(StringComparer.OrdinalIgnoreCase);
    }

    internal sealed class Initialized
    {
        public List<string> Roles { get; set; } = ["guest"];

        public HashSet<string> Flags { get; } = ["new"];

        public Setting Volume { get; set; } = Setting.Default;
    }

    internal sealed record Setting
    {
        public static Setting Default { get; } = new() { Level = 1 };

        public int Level { get; init; }
    }

    internal sealed class Holder
    {
        public object? Content { get; private set; }

        public int Count { get; private set; }

        public object? Anything { get; set; }

        public static Holder Of(object content) => new() { Content = content, Count = 1 };
    }
}
