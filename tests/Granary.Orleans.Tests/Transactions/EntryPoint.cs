using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit.MicrosoftTestingPlatform;

namespace Granary.Orleans.Tests.Transactions;

/// <summary>Runs the tests. With a command such as <c>silo</c>, it is a silo that needs its own process.</summary>
internal static class EntryPoint
{
    public static string Program => Path.Combine(AppContext.BaseDirectory, typeof(EntryPoint).Assembly.GetName().Name!);

    public static async Task<int> Main(string[] args)
    {
        if (args is ["move", .. var move])
        {
            return await Moving.KilledMove.Run(move);
        }

        if (args is ["ledger", .. var ledger])
        {
            await OneTxn.WorkerSilo.Run(ledger, static (silo, seed) => silo.Services.AddSingleton(new Random(seed)));
            return 0;
        }

        if (args is ["changes", .. var changes])
        {
            await OneTxn.WorkerSilo.Run(changes, Changes.KilledChangeTests.Configure);
            return 0;
        }

        if (args is ["sales", .. var sales])
        {
            await OneTxn.WorkerSilo.Run(sales, Activations.ActivationModelTests.Configure);
            return 0;
        }

        if (args is ["move-step", .. var step])
        {
            return await Moving.KilledStep.Run(step);
        }

        if (args is ["describe-states", .. var states])
        {
            return Storage.Graphs.StateGraphTests.Describe(states);
        }

        if (args is ["with-release", var check, var library, var statesSeed])
        {
            Storage.ReleasedSerializerTests.Run(check, library, statesSeed);
            return 0;
        }

        if (args is ["queues"])
        {
            return Queues.OrleansVersionTests.AddQueues();
        }

        if (args is not ["silo", var store, var name, var port])
        {
            return await TestPlatformTestFramework.RunAsync(args, SelfRegisteredExtensions.AddSelfRegisteredExtensions);
        }

        await BankSilo.Build(store, name, int.Parse(port, CultureInfo.InvariantCulture)).RunAsync();
        return 0;
    }
}
