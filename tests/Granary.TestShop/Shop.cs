using System.Globalization;
using Granary.Orleans;
using Granary.Server;
using Granary.Streams;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;

namespace Granary.TestShop;

/// <summary>An application with grain state, reminders, subscriptions and a startup task. It takes the server's flags.</summary>
public static class Shop
{
    /// <summary>The chunk size. It is small, so that a state in chunks fits into a fixture.</summary>
    private const int PieceBytes = 4096;

    public static async Task<int> Main(string[] args)
    {
        if (Seconds("SHOP_OUTER_DRAIN_SECONDS") is not { } outerDrain)
        {
            return await GranaryHost.RunAsync(args, ConfigureProcess);
        }

        // Like a web application with a host of its own, which finishes its requests before it stops the server.
        using var outer = new HostBuilder().UseConsoleLifetime().Build();
        await outer.StartAsync();
        await using var server = await GranaryHost.StartAsync(SettingsOf(args), ConfigureProcess);
        await outer.WaitForShutdownAsync();
        await Task.Delay(outerDrain);
        return 0;
    }

    public static ISiloBuilder AddShop(this ISiloBuilder silo) => silo
        .AddGranaryClient()
        .AddGranaryDurableSubscriptions()
        .AddGranaryImplicitSubscriptions()
        .AddGranaryGrainStorageAsDefault(static storage => storage.PieceBytes = PieceBytes)
        .UseGranaryReminderService()
        .Configure<ReminderOptions>(static reminders => reminders.MinimumReminderPeriod = CartGrain.ReminderPeriod);

    private static void ConfigureProcess(ISiloBuilder silo)
    {
        silo.AddShop();

        // Orleans' default, as with UseGranary(). Only this timeout ends a call that was forwarded to a silo that is then killed.
        silo.Configure<SiloMessagingOptions>(static messaging => messaging.ResponseTimeout = TimeSpan.FromSeconds(30));
        var url = Environment.GetEnvironmentVariable("SHOP_URL") ?? throw new InvalidOperationException("Set SHOP_URL.");
        var drain = Seconds("SHOP_DRAIN_SECONDS") ?? TimeSpan.Zero;
        silo.Services.AddHostedService(services => new ShopEndpoint(url, drain, services.GetRequiredService<IGrainFactory>()));
        silo.AddShopLifetime();
    }

    internal static void AddShopLifetime(this ISiloBuilder silo)
    {
        if (Seconds("SHOP_PROBE_SECONDS") is { } probe)
        {
            silo.Configure<ClusterMembershipOptions>(membership =>
            {
                membership.ProbeTimeout = probe;
                membership.IAmAliveTablePublishTimeout = TimeSpan.FromHours(1);
            });
        }

        if (Seconds("SHOP_SHUTDOWN_SECONDS") is { } timeout)
        {
            silo.Configure<HostOptions>(host => host.ShutdownTimeout = timeout);
        }

        if (Environment.GetEnvironmentVariable("SHOP_STARTUP_CART") is { } key)
        {
            silo.AddStartupTask((services, _) => services.GetRequiredService<IGrainFactory>().GetGrain<ICartGrain>(key).Add());
        }
    }

    private static TimeSpan? Seconds(string variable) =>
        Environment.GetEnvironmentVariable(variable) is { } text
            ? TimeSpan.FromSeconds(int.Parse(text, CultureInfo.InvariantCulture))
            : null;

    internal static Dictionary<string, string> SettingsOf(string[] args)
    {
        Dictionary<string, string> settings = [];
        var words = args.Skip(1).SelectMany(static argument => argument.StartsWith('-') ? argument.Split('=', 2) : [argument]);
        foreach (var flag in words.Chunk(2))
        {
            settings[flag[0].TrimStart('-')] = flag[1];
        }

        return settings;
    }
}
