// Marten's side of granary-bench marten. Each line of input names a workload, and gets a line with its rate. The end of input stops it.
using System.Text.Json;
using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Documents;
using Marten;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

if (args is not [var connection, var siloPort, var options, var count])
{
    await Console.Error.WriteLineAsync("This program is a part of `granary-bench marten`. Run that command instead.");
    return 2;
}

// Only the rates may reach the standard output.
var rates = Console.Out;
Console.SetOut(Console.Error);

var builder = Host.CreateEmptyApplicationBuilder(settings: null);
builder.UseOrleans(silo =>
    MartenCustomerGrain.Configure(silo.UseLocalhostClustering(int.Parse(siloPort, provider: null), gatewayPort: 0), connection));
using var host = builder.Build();
await host.StartAsync();
var (store, customers) = (host.Services.GetRequiredService<IDocumentStore>(), int.Parse(count, provider: null));
await MartenCustomerGrain.Fill(store, customers);

var load = new CustomerLoad(host.Services, typeof(MartenCustomerGrain), JsonSerializer.Deserialize<CompareOptions>(options)!);
while (await Console.In.ReadLineAsync() is { } name)
{
    var rate = await (name switch
    {
        CustomerLoad.SingleRepairs => new MartenRepairs(store, customers).OneByOne(),
        CustomerLoad.PagedRepairs => new MartenRepairs(store, customers).InPages(),
        _ => load.Workloads.Single(workload => workload.Name == name).Measure(CancellationToken.None),
    });
    await rates.WriteLineAsync($"{rate}");
}

await host.StopAsync();
return 0;
