using System.Globalization;
using Granary.Orleans;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Streams;

namespace Granary.TestShop.Web;

/// <summary>The shop as a web application with <c>UseGranary()</c>. The server's flags become its section <c>Granary</c>.</summary>
public static class WebShop
{
    public static async Task<int> Main(string[] args)
    {
        if (Environment.GetEnvironmentVariable("SHOP_WEB") is null)
        {
            return await Shop.Main(args);
        }

        var builder = WebApplication.CreateBuilder([.. Shop.SettingsOf(args).Select(static flag => $"--Granary:{flag.Key}={flag.Value}")]);
        builder.Logging.SetMinimumLevel(LogLevel.Warning);
        builder.Logging.AddSimpleConsole(static console => console.TimestampFormat = "HH:mm:ss.fff ");
        builder.UseOrleans(silo =>
        {
            silo.UseGranary().AddShopLifetime();
            silo.Configure<SiloOptions>(options => options.SiloName = builder.Configuration["Granary:name"]!);
            silo.Configure<ReminderOptions>(static reminders => reminders.MinimumReminderPeriod = CartGrain.ReminderPeriod);
            if (builder.Configuration.GetValue<bool>("SHOP_WITHOUT_SHIPMENTS"))
            {
                silo.WithoutShipments();
            }

            // The text of a selector is a part of the index's keys in the fixtures.
            if (builder.Configuration.GetValue<bool>("SHOP_INDEXES"))
            {
                silo.AddGranaryIndex<Customer>("email", customer => customer.Email, unique: true);
                silo.AddGranaryIndex<Customer>("tag", customer => customer.Tags);
            }

            AddMove(silo, builder.Configuration["SHOP_MOVE"], builder.Configuration["SHOP_OLD_STORE"]);
        });

        await using var app = builder.Build();
        app.MapPost("/{action}/{cart}/{item?}", Respond);
        app.MapHealthChecks("/health/ready");
        app.Lifetime.ApplicationStarted.Register(static () => Console.WriteLine("The shop is ready to serve client requests."));
        await app.RunAsync(builder.Configuration["SHOP_URL"]);
        return Environment.ExitCode;
    }

    /// <summary>Leaves out the grain that needs durable subscriptions, which a release has only with a replica.</summary>
    public static ISiloBuilder WithoutShipments(this ISiloBuilder silo) =>
        silo.Configure<GrainTypeOptions>(static grains => grains.Classes.Remove(typeof(ShipmentGrain)));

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

    private static async Task<IResult> Respond(string action, string cart, string? item, IClusterClient orleans)
    {
        try
        {
            switch (action)
            {
                case "publish":
                    var parcels = orleans.GetStreamProvider(GranaryQueueStreams.ProviderName).GetStream<int>(ParcelGrain.Namespace, cart);
                    await parcels.OnNextAsync(int.Parse(item!, CultureInfo.InvariantCulture));
                    return Results.Ok();
                case "parcels":
                    return Results.Ok(await orleans.GetGrain<IParcelGrain>(cart).Count());
                case "subscribe":
                    await orleans.GetGrain<ICourierGrain>(cart).Subscribe();
                    return Results.Ok();
                case "dispatch":
                    await orleans.GetGrain<ICourierGrain>(cart).Dispatch(item!);
                    return Results.Ok();
                case "dead-letters":
                    var letters = await orleans.ServiceProvider.GetRequiredService<DeadLetters>().ListAsync().ToListAsync();
                    return Results.Text(string.Join("; ", letters.Select(Describe)));
                case "register":
                    var fields = item!.Split(',');
                    await orleans.GetGrain<ICustomerGrain>(cart).Register(email: fields[0], tags: fields[1..]);
                    return Results.Ok();
                case "find":
                    var found = await orleans.ServiceProvider.GetRequiredService<GrainStates>().Find<Customer>(cart, item!).ToListAsync();
                    return Results.Text(string.Join(' ', found.Select(static customer => customer.GrainId.Key)));
                case "finish-move":
                    await orleans.ServiceProvider.GetRequiredService<GranaryMove>().FinishAsync();
                    return Results.Ok();
                default:
                    return Results.Text($"{await ShopEndpoint.Call(action, cart, orleans)}");
            }
        }
        catch (Exception exception)
        {
            return Results.Text(ShopEndpoint.Describe(exception), statusCode: 500);
        }
    }

    private static string Describe(DeadLetter letter) => $"dead letter {letter.Id} of {letter.StreamId}, subscription " +
        $"{letter.SubscriptionId}, at {letter.FailedAt:O}: {string.Join(' ', letter.GetItems<object>())}";
}
