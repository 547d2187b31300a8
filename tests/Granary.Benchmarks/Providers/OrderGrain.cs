using Orleans.Runtime;

namespace Granary.Benchmarks.Providers;

internal interface IOrderGrain : IGrainWithStringKey
{
    Task Change();

    Task Reload();
}

internal sealed class OrderGrain([PersistentState("order", OrleansProviders.Name)] IPersistentState<NestedOrder> order) : IOrderGrain
{
    public Task Change()
    {
        order.State.Lines[0].Quantity++;
        return order.WriteStateAsync();
    }

    public Task Reload() => order.ReadStateAsync();
}

[GenerateSerializer]
internal sealed class NestedOrder
{
    [Id(0)]
    public string Customer { get; set; } = "";

    [Id(1)]
    public List<NestedLine> Lines { get; set; } = [];

    /// <summary>Each line has about 100 bytes as JSON.</summary>
    public static NestedOrder Of(int lines) => new()
    {
        Customer = $"customer-{Random.Shared.Next()}",
        Lines = [.. Enumerable.Range(0, lines).Select(static _ => NestedLine.Next())],
    };
}

[GenerateSerializer]
internal sealed class NestedLine
{
    [Id(0)]
    public Guid Product { get; set; }

    [Id(1)]
    public string Name { get; set; } = "";

    [Id(2)]
    public int Quantity { get; set; }

    [Id(3)]
    public decimal Price { get; set; }

    public static NestedLine Next() => new()
    {
        Product = Guid.NewGuid(),
        Name = $"item {Random.Shared.Next(100_000)}",
        Quantity = 1,
        Price = Random.Shared.Next(9999) / 100m,
    };
}
