using Granary.TestSupport;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;

namespace Granary.Benchmarks.Providers;

/// <summary>A silo in this process, with the providers of one store.</summary>
internal sealed class ComparedSilo(string name, IHost host, DirectoryInfo home) : IAsyncDisposable
{
    public string Name => name;

    public IServiceProvider Services => host.Services;

    /// <summary>Starts a silo. <c>UseGranary()</c> connects to <paramref name="members"/>, and embeds a store if there are none.</summary>
    public static async Task<ComparedSilo> Start(string name, Action<ISiloBuilder> configure, params IEnumerable<Server> members)
    {
        var home = Directory.CreateTempSubdirectory("granary-orleans-");

        // As in production, the store is outside the content root, whose changes the host watches.
        var content = home.CreateSubdirectory("application");
        var builder = Host.CreateApplicationBuilder(new HostApplicationBuilderSettings { ContentRootPath = content.FullName });
        builder.Configuration["Granary:DataDir"] = members.Any() ? null : Path.Combine(home.FullName, "store");
        builder.Logging.ClearProviders();
        builder.Configuration["ConnectionStrings:granary"] = string.Join(',', members.Select(static member => member.Address));
        builder.Configuration["Granary:ListenClientUrls"] = "http://127.0.0.1:0";
        builder.UseOrleans(silo => configure(silo.UseLocalhostClustering(LoopbackPorts.Take(), LoopbackPorts.Take())));
        var host = builder.Build();
        await host.StartAsync();
        return new ComparedSilo(name, host, home);
    }

    public async ValueTask DisposeAsync()
    {
        await host.StopAsync();
        host.Dispose();
        home.Delete(recursive: true);
    }
}
