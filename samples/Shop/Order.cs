namespace Granary.Samples.Shop;

[GenerateSerializer, Immutable, Alias("Order")]
internal sealed record Order([property: Id(0)] Guid Id, [property: Id(1)] string[] Products, [property: Id(2)] long Cents);
