using Granary.Client;
using Granary.Samples.AspireService;
using OpenTelemetry;

// The app host supplies the connection string, the Orleans providers and the dashboard's address.
var builder = WebApplication.CreateBuilder(args);
builder.AddGranaryClient("store");
builder.UseOrleans(silo => silo.UseGranary());
builder.Services.AddOpenTelemetry().WithTracing(tracing => tracing.AddSource("Microsoft.AspNetCore")).UseOtlpExporter();

var app = builder.Build();
app.MapHealthChecks("/health");
app.MapGet("/notes/{name}", async (string name, IGranaryClient store, CancellationToken cancellationToken) =>
    await store.GetAsync($"notes/{name}", cancellationToken) is { } note ? Results.Text(note.Value.ToString()) : Results.NotFound());
app.MapPut("/notes/{name}/{text}", async (string name, string text, IGranaryClient store, CancellationToken cancellationToken) =>
    (await store.PutAsync($"notes/{name}", text, cancellationToken: cancellationToken)).Revision);
app.MapPost("/counters/{name}", async (string name, IGrainFactory grains) => await grains.GetGrain<ICounterGrain>(name).Increment());
app.Run();
