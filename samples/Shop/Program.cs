using Granary.Client;
using Granary.Orleans;
using Granary.Samples.Shop;
using OpenTelemetry;

var builder = WebApplication.CreateBuilder(args);
builder.UseOrleans(silo => silo.UseGranary()
    .AddGranaryIndex<CartGrain.Cart>("cents", cart => cart.Order?.Cents)
    .AddGranaryExpiry<CartGrain.Cart>(cart => cart.ExpiresAt));
if (builder.Configuration["OTEL_EXPORTER_OTLP_ENDPOINT"] is not null)
{
    builder.Services.AddOpenTelemetry().WithTracing(tracing => tracing.AddSource("Microsoft.AspNetCore")).UseOtlpExporter();
}

var app = builder.Build();
app.MapHealthChecks("/health");
app.MapPut("/prices/{product}/{cents:int:min(0)}", async (string product, int cents, IGranaryClient store, CancellationToken aborted) =>
    (await store.PutAsync(ProductGrain.Prefix + product, $"{cents}", cancellationToken: aborted)).Revision);
app.MapGet("/prices/{product}", (string product, IGrainFactory grains) => grains.GetGrain<IProductGrain>(product).PriceHistory());
app.MapGet("/customers", async (string? prefix, string? page, GrainStates states, CancellationToken aborted) =>
{
    var found = await states.List<CartGrain.Cart>(typeof(CartGrain), prefix ?? "").WithoutStates().GetPageAsync(100, page, aborted);
    return new { Customers = found.Items.Select(cart => cart.GrainId.Key.ToString()), NextPage = found.NextToken };
});
app.MapGet("/carts", (long minCents, GrainStates states, CancellationToken aborted) => states
    .FindInRange<CartGrain.Cart>("cents", from: minCents)
    .Take(100)
    .ToDictionaryAsync(cart => cart.GrainId.Key.ToString(), cart => cart.State!.Order!.Cents, cancellationToken: aborted));
app.MapGet("/carts/{customer}", (string customer, IGrainFactory grains) => grains.GetGrain<ICartGrain>(customer).Products());
app.MapPost("/carts/{customer}/{product}", async (string customer, string product, IGrainFactory grains, CancellationToken aborted) =>
    await grains.GetGrain<ICartGrain>(customer).TryAdd(product, aborted) ? Results.NoContent() : Results.NotFound("It has no price."));
app.MapPost("/orders/{customer}", async (string customer, IGrainFactory grains) =>
    await grains.GetGrain<ICartGrain>(customer).CheckOut() is { } order ? Results.Ok(order) : Results.Conflict("The cart is empty."));
app.MapGet("/orders/{customer}", (string customer, IGrainFactory grains) => grains.GetGrain<IShippingGrain>(customer).Shipped());
app.MapGet("/failed-orders", (DeadLetters letters, CancellationToken aborted) =>
    letters.ListAsync(aborted).SelectMany(letter => letter.GetItems<Order>()));
app.MapPost("/failed-orders/retry", async (DeadLetters letters, CancellationToken aborted) =>
{
    foreach (var letter in await letters.ListAsync(aborted).ToListAsync(aborted))
    {
        await letters.RedeliverAsync(letter.Id, aborted);
    }
});
app.MapPost("/carts/extension/{name}", (string name, int days, GrainStates states, CancellationToken aborted) => states
    .FindInRange<CartGrain.Cart>("cents")
    .UpdateAsync(name, cart => new() { Order = cart.Order, ExpiresAt = cart.ExpiresAt.AddDays(days) }, cancellationToken: aborted));
app.MapDelete("/customers/{customer}", async (string customer, IGrainFactory grains, GrainStates states, CancellationToken aborted) =>
{
    var options = new ClearOptions { IncludesMessages = true };
    await states.Of<CartGrain.Cart>(grains.GetGrain<ICartGrain>(customer).GetGrainId()).ClearAsync(options, aborted);
    await states.Of<List<Order>>(grains.GetGrain<IShippingGrain>(customer).GetGrainId()).ClearAsync(options, aborted);
});
app.Run();
