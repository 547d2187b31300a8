using System.Diagnostics;
using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;
using Orleans;
using Orleans.Storage;

namespace Granary.Benchmarks.Providers;

/// <summary>Writes and reads an order on one thread, with this build's serializer and with the last one that stores properties.</summary>
internal sealed class SerializerComparison(int rounds, Report report)
{
    private const string Release = "0.2.0-alpha.0.1561";
    private const string ThisBuild = "this build";
    private const int Lines = 20;

    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(1);

    public enum Status
    {
        Open,
        Paid,
    }

    public async Task Run(CancellationToken cancellationToken)
    {
        Console.Error.WriteLine($"Preparing release {Release}. The first time, that takes some minutes.");
        var library = await StateSerializers.BuildRelease(cancellationToken);
        var silo = StateSerializers.BuildSilo();
        Dictionary<string, IGrainStorageSerializer> serializers = new()
        {
            [ThisBuild] = StateSerializers.Of(silo),
            [Release] = StateSerializers.OfRelease(silo, library),
        };

        // The JIT compiler needs these rounds to optimize both.
        await Measure(count: 2, "warmup");
        var results = await Measure(rounds, "order");
        var table = report.Table($"An order with {Lines} lines", Release, ThisBuild);
        results.Row(table, "writes per second", "N0", Better.More, static one => one.Writes);
        results.Row(table, "reads per second", "N0", Better.More, static one => one.Reads);
        results.Row(table, "writes and reads per second", "N0", Better.More, static one => one.RoundTrips, target: 3);
        results.Row(table, "bytes", "N0", Better.Less, static one => one.Bytes, target: 0.6);

        Task<Rounds<Result>> Measure(int count, string what) =>
            Rounds<Result>.Run(count, what, Release, ThisBuild, name => Task.FromResult(Time(serializers[name])));
    }

    private static Result Time(IGrainStorageSerializer serializer)
    {
        var order = NewOrder();
        var text = serializer.Serialize(order);
        var read = serializer.Deserialize<Order>(text)!;
        if (read.Id != order.Id || read.Address != order.Address || !read.Lines.SequenceEqual(order.Lines))
        {
            throw new InvalidOperationException($"The order has changed in {text}.");
        }

        return new Result(RateOf(() => serializer.Serialize(order)), RateOf(() => serializer.Deserialize<Order>(text)), text.Length);
    }

    private static double RateOf(Func<object?> operation)
    {
        var count = 0;
        var clock = Stopwatch.StartNew();
        for (; clock.Elapsed < Duration; count++)
        {
            GC.KeepAlive(operation());
        }

        return count / clock.Elapsed.TotalSeconds;
    }

    private static Order NewOrder() => new()
    {
        Id = Guid.NewGuid(),
        Customer = "ann@example.com",
        PlacedAt = DateTimeOffset.UtcNow,
        Status = Status.Paid,
        Address = new Address("12 Mill Lane", "Cambridge", "CB2 1RX"),
        Lines = [.. Enumerable.Range(1, Lines).Select(static at => new Line($"SKU-{at:D5}", $"Loose tea, blend {at}", at, at * 1.25m))],
    };

    [GenerateSerializer]
    internal sealed class Order
    {
        [Id(0)]
        public Guid Id { get; set; }

        [Id(1)]
        public string Customer { get; set; } = "";

        [Id(2)]
        public DateTimeOffset PlacedAt { get; set; }

        [Id(3)]
        public Status Status { get; set; }

        [Id(4)]
        public Address? Address { get; set; }

        [Id(5)]
        public List<Line> Lines { get; set; } = [];
    }

    [GenerateSerializer]
    internal sealed record Address(string Street, string City, string PostalCode);

    [GenerateSerializer]
    internal sealed record Line(string Sku, string Description, int Quantity, decimal UnitPrice);

    private sealed record Result(double Writes, double Reads, int Bytes)
    {
        public double RoundTrips => 1 / ((1 / Writes) + (1 / Reads));
    }
}
