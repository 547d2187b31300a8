using System.Collections.Immutable;

namespace Granary.Orleans.Tests.Models;

internal static class First
{
    public enum Status
    {
        Open,
        Paid,
        Cancelled,
    }

    public sealed record Order
    {
        [Id(0)]
        public int Credit { get; init; }

        public string? Note { get; init; }

        public Status Status { get; init; }

        public List<string> Tags { get; init; } = [];

        public List<Line> Lines { get; init; } = [];

        public List<int> Marks { get; init; } = [];

        public Payment? Payment { get; init; }
    }

    public sealed class Line
    {
        [Id(0)]
        public string? Sku { get; set; }
    }

    public abstract record Payment;

    public sealed record Card(string Number) : Payment;
}

/// <summary>Each of its changes needs no declaration.</summary>
internal static class Compatible
{
    public enum Stage
    {
        Open,
        Paid,
        Cancelled,
        Refunded,
    }

    public sealed record Purchase
    {
        [Id(0)]
        public long? Balance { get; init; }

        [Newtonsoft.Json.JsonProperty("Note")]
        public string? Comment { get; init; }

        public Stage Status { get; init; }

        public HashSet<string> Tags { get; init; } = [];

        public ImmutableList<Position> Lines { get; init; } = [];

        public decimal[] Marks { get; init; } = [];

        public Settlement? Payment { get; init; }

        public Position? Favorite { get; init; }
    }

    public sealed class Position
    {
        [Id(0)]
        public string? Article { get; set; }

        public int Count { get; set; }
    }

    public abstract record Settlement;

    [Alias("Granary.Orleans.Tests.Models.First.Card")]
    public sealed record CreditCard(string Number) : Settlement;
}

internal static class Breaking
{
    public enum Status
    {
        Open,
        Cancelled,
        Paid,
    }

    public sealed record Order
    {
        [Id(0)]
        public short Credit { get; init; }

        public Status Status { get; init; }

        public Stack<string> Tags { get; init; } = [];

        public List<Line> Lines { get; init; } = [];

        public List<int> Marks { get; init; } = [];

        public Payment? Payment { get; init; }

        public required string Currency { get; init; }
    }

    public sealed class Line
    {
        [Id(1)]
        public string? Name { get; set; }
    }

    public abstract record Payment;
}
