using Granary.Orleans;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;

namespace Granary.TestShop.Web;

/// <summary>A web application with <c>UseGranary()</c>. It takes the server's flags, which become its section <c>Granary</c>.</summary>
internal static class WebShop
{
    /// <summary>The chunk size. It is small, so that a state in chunks fits into a fixture.</summary>
    private const int PieceBytes = 4096;

    public static async Task<int> Main(string[] args)
    {
        var builder = WebApplication.CreateBuilder([.. SettingsOf(args)]);
        var settings = builder.Configuration;
        builder.Logging.SetMinimumLevel(LogLevel.Warning);
        builder.Logging.AddSimpleConsole(static console => console.TimestampFormat = "HH:mm:ss.fff ");
        builder.UseOrleans(silo =>
        {
            silo.AddGranaryGrainStorageAsDefault(static storage => storage.PieceBytes = PieceBytes).UseGranary();
            silo.Configure<SiloOptions>(options => options.SiloName = settings["Granary:name"]!);
            silo.Configure<ReminderOptions>(static reminders => reminders.MinimumReminderPeriod = CartGrain.ReminderPeriod);
            ConfigureLifetime(silo, settings);

            // The text of a selector is a part of the index's keys in the fixtures.
            if (settings.GetValue<bool>("SHOP_INDEXES"))
            {
                silo.AddGranaryIndex<Customer>("email", customer => customer.Email, unique: true);
                silo.AddGranaryIndex<Customer>("tag", customer => customer.Tags);
            }

            AddMove(silo, settings["SHOP_MOVE"], settings["SHOP_OLD_STORE"]);
        });

        // Services stop in reverse order, so this one delays the stop of the silo.
        if (Seconds(settings, "SHOP_DRAIN_SECONDS") is { } drain)
        {
            builder.Services.AddHostedService(_ => new SlowStop(drain));
        }

        await using var app = builder.Build();
        app.MapPost("/{action}/{key}/{item?}", ShopEndpoint.Respond);
        app.MapHealthChecks("/health/ready");
        app.Lifetime.ApplicationStarted.Register(static () => Console.WriteLine("The shop is ready to serve client requests."));
        await app.RunAsync(settings["SHOP_URL"]);
        return Environment.ExitCode;
    }

    private static void ConfigureLifetime(ISiloBuilder silo, ConfigurationManager settings)
    {
        if (Seconds(settings, "SHOP_PROBE_SECONDS") is { } probe)
        {
            silo.Configure<ClusterMembershipOptions>(membership =>
            {
                membership.ProbeTimeout = probe;
                membership.IAmAliveTablePublishTimeout = TimeSpan.FromHours(1);
            });
        }

        if (Seconds(settings, "SHOP_SHUTDOWN_SECONDS") is { } timeout)
        {
            silo.Configure<HostOptions>(host => host.ShutdownTimeout = timeout);
        }

        if (settings["SHOP_STARTUP_CART"] is { } key)
        {
            silo.AddStartupTask((services, _) => services.GetRequiredService<IGrainFactory>().GetGrain<ICartGrain>(key).Add());
        }
    }

    private static void AddMove(ISiloBuilder silo, string? move, string? oldStore)
    {
        if (move == "back")
        {
            silo.MoveBackFromGranary(options => options.OldStore = oldStore);
        }
        else if (move is "in" or "rehearsal")
        {
            silo.MoveToGranary(options => (options.OldStore, options.IsRehearsal) = (oldStore, move == "rehearsal"));
        }
    }

    private static TimeSpan? Seconds(ConfigurationManager settings, string name) =>
        settings.GetValue<int?>(name) is { } seconds ? TimeSpan.FromSeconds(seconds) : null;

    // The first argument is the server's command.
    private static IEnumerable<string> SettingsOf(string[] args) => args.Skip(1)
        .SelectMany(static argument => argument.StartsWith('-') ? argument.Split('=', 2) : [argument])
        .Chunk(2)
        .Select(static flag => $"--Granary:{flag[0].TrimStart('-')}={flag[1]}");

    private sealed class SlowStop(TimeSpan duration) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.Delay(duration, cancellationToken);
    }
}
