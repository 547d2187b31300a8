using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
#if !CHANGED
using Orleans.Streams;
#endif

namespace Granary.TestLibrary;

/// <summary>Starts a silo, runs the commands of the setting <c>run</c>, prints a line for each, and stops.</summary>
internal static class Library
{
    private static readonly TimeSpan Delay = TimeSpan.FromHours(1);

    public static async Task<int> Main(string[] args)
    {
        var builder = Host.CreateApplicationBuilder(args);
        var commands = builder.Configuration["run"]!.Split(',');
        builder.Logging.ClearProviders();
        builder.Services.AddSingleton<TimeProvider>(new LeadingClock(builder.Configuration.GetValue<bool>("later") ? 2 * Delay : default));
        builder.Services.AddKeyedSingleton(TimeProviderNames.Membership, TimeProvider.System);
        builder.UseOrleans(Configure);
        using var host = builder.Build();
        try
        {
            if (commands is ["save-model", var path])
            {
                host.SaveGranaryModel(path);
                return 0;
            }

            await host.StartAsync();
        }
        catch (OrleansConfigurationException refusal)
        {
            Console.WriteLine(refusal.Message);
            return 1;
        }

        foreach (var command in commands)
        {
            try
            {
                Console.WriteLine(await Run(command, host.Services));
            }
            catch (OrleansException failure)
            {
                Console.WriteLine(failure.GetBaseException().Message);
            }
        }

        await host.StopAsync();
        return 0;
    }

    private static void Configure(ISiloBuilder silo)
    {
        silo.AddGranaryQueueStreams(GranaryQueueStreams.ProviderName, static queues => queues.RetryTime = TimeSpan.FromSeconds(1));
        silo.UseGranary().AddStateStorageBasedLogConsistencyProviderAsDefault();
#if DECLARED
        silo.AddGranaryRemoval("Granary.TestLibrary.Lending.Account.Phone").AddGranaryUpgrade<Lending.Account>(1, static json =>
        {
            json["Currency"] = "EUR";
            json["Floor"] = int.Parse((string)json["Floor"]!, provider: null);
            json["Standing"] = (3 - (int)json["Standing"]!) % 3;
        });
#endif
    }

    private static async Task<object> Run(string command, IServiceProvider services)
    {
        var cluster = services.GetRequiredService<IClusterClient>();
        var letters = services.GetRequiredService<DeadLetters>();
        return command switch
        {
            "pay" => await cluster.GetGrain<IPatron>("ann").Pay(100),
            "shelve" => await cluster.GetGrain<IShelf>("novels").Add("Emma"),
            "set-alarm" or "alarms" => await cluster.GetGrain<IAlarm>("door").Set(isNew: command == "set-alarm"),
#if !CHANGED
            "publish" => await Publish(cluster, services.GetRequiredService<GranaryScheduler>(), letters),
#endif
            _ => await Collect(cluster.GetGrain<IInbox>("ann"), letters),
        };
    }

#if !CHANGED
    private static async Task<int> Publish(IClusterClient cluster, GranaryScheduler scheduler, DeadLetters letters)
    {
        var streams = cluster.GetStreamProvider(GranaryQueueStreams.ProviderName);
        var due = DateTimeOffset.UtcNow + Delay;
        await scheduler.ScheduleAsync(streams.GetStream<Notice>("notices", "ann"), new Notice("due", Urgency.High), due);
        await scheduler.ScheduleAsync(streams.GetStream<Flyer>("notices", "bob"), new Flyer("of a renamed type"), due);
        await scheduler.ScheduleAsync(streams.GetStream<Notice>("adverts", "ann"), new Notice("of a former namespace", Urgency.Low), due);
        await streams.GetStream<Notice>("notices", "ann").OnNextAsync(new Notice("failed", Urgency.Low));
        return (await AwaitLetters(letters, 1)).Count;
    }
#endif

    // The oldest letter is the one that an earlier edition has failed at.
    private static async Task<string> Collect(IInbox inbox, DeadLetters letters)
    {
        await letters.RedeliverAsync((await AwaitLetters(letters, 3))[0].Id);
        string[] handled;
        while ((handled = await inbox.List()).Length < 2)
        {
            await Task.Delay(50);
        }

        var kept = (await AwaitLetters(letters, 2)).Select(static letter => $"{letter.StreamId}");
        return string.Join(' ', handled.Concat(kept.Order(StringComparer.Ordinal)));
    }

    private static async Task<List<DeadLetter>> AwaitLetters(DeadLetters letters, int count)
    {
        List<DeadLetter> listed;
        while ((listed = await letters.ListAsync().ToListAsync()).Count != count)
        {
            await Task.Delay(50);
        }

        return listed;
    }

    private sealed class LeadingClock(TimeSpan lead) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + lead;
    }
}
