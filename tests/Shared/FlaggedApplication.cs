using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;

namespace Granary.TestSupport;

/// <summary>An application with <c>UseGranary()</c> that takes the server's flags, so that it can stand in for a server.</summary>
internal static class FlaggedApplication
{
    /// <summary>The service and the Orleans cluster of its instances.</summary>
    public const string Id = "granary";

    /// <param name="flags">Each has the form <c>--name=value</c> or <c>--name value</c>.</param>
    /// <param name="configure">Adds to the silo.</param>
    public static IHost Build(IEnumerable<string> flags, Action<ISiloBuilder> configure)
    {
        var settings = new ConfigurationManager();
        settings.AddCommandLine([.. flags.Select(InSection), $"--Orleans:ServiceId={Id}", $"--Orleans:ClusterId={Id}"]);

        // An application refuses an empty start beside the unused store of another one with its content root.
        var contentRoot = settings["Granary:data-dir"] is { } data ? Directory.CreateDirectory($"{data}.application").FullName : null;
        var builder = Host.CreateEmptyApplicationBuilder(new() { Configuration = settings, ContentRootPath = contentRoot });
        builder.Logging.AddSimpleConsole().SetMinimumLevel(LogLevel.Warning);
        builder.UseOrleans(silo => configure(silo.UseGranary()));
        return builder.Build();

        static string InSection(string word) => word.StartsWith("--", StringComparison.Ordinal) ? $"--Granary:{word[2..]}" : word;
    }

    /// <summary>Runs until the process is stopped, and returns its exit code.</summary>
    public static async Task<int> Serve(string[] flags, Action<ISiloBuilder> configure)
    {
        var host = Build(flags, configure);
        host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStarted
            .Register(static () => Console.WriteLine("The application is ready to serve client requests."));
        await host.RunAsync();
        return Environment.ExitCode;
    }
}
