using Microsoft.Extensions.Hosting;

var builder = Host.CreateApplicationBuilder(args);
builder.UseOrleans(static silo => silo.UseGranary());
await builder.Build().RunAsync();
