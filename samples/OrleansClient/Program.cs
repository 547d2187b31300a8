using Granary.Client;
using Granary.Orleans;
using Granary.Samples.JobServer;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

var builder = Host.CreateApplicationBuilder(args);
builder.Logging.SetMinimumLevel(LogLevel.Warning);
builder.Services.AddGranaryClient(builder.Configuration["granary"] ?? "http://localhost:2379");

// The store lists the application's gateways.
builder.UseOrleansClient(static client => client.UseGranaryClustering());
using var host = builder.Build();
await host.StartAsync();

var stopping = host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
var store = host.Services.GetRequiredService<IGranaryClient>();
var before = (await store.GetStatusAsync(stopping)).Revision;

// A call to the application's grain.
var id = await host.Services.GetRequiredService<IGrainFactory>().GetGrain<IJobQueueGrain>("sample").Submit(builder.Configuration["text"] ?? "hello", stopping);
Console.WriteLine($"Submitted job {id}.");

// A watch of the store. It starts before the job, so that it cannot miss the result.
await foreach (var update in store.WatchAsync("done/" + id, new WatchOptions { StartRevision = before + 1 }, stopping))
{
    Console.WriteLine($"Result: {update.Events[0].KeyValue.Value}");
    break;
}

await host.StopAsync();
