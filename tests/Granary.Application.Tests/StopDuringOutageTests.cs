using Granary.Server;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Granary.Application.Tests;

/// <summary>A silo that begins to stop while its membership table is unavailable still changes its status.</summary>
public sealed class StopDuringOutageTests : EmbeddedTest
{
    private readonly HeldStop _stop = new();

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task The_status_changes_when_the_quorum_returns()
    {
        var members = NewMembers(2);
        var hosts = await Task.WhenAll(Start(members[0], HoldStop), Start(members[1]));
        await hosts[1].DisposeAsync();

        await StopAndRecover(hosts[0], () => Start(members[1]));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Postgres)]
    public async Task The_status_changes_when_the_database_returns()
    {
        await using var database = await PostgresServer.Start(Cancellation);
        var settings = NewServer();
        settings["engine"] = "postgres";
        settings["postgres"] = database.ConnectionString();
        var host = await Start(settings, HoldStop);
        await database.Kill(Cancellation);

        await StopAndRecover(host, () => database.StartAgain(Cancellation));
    }

    private void HoldStop(ISiloBuilder silo)
    {
        silo.Configure<HostOptions>(static options => options.ShutdownTimeout = Extended);
        silo.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(_stop);
    }

    private async Task StopAndRecover(GranaryHost host, Func<Task> recover)
    {
        var silo = host.Services.GetRequiredService<ISiloStatusOracle>();
        var stop = host.DisposeAsync();
        try
        {
            await _stop.Reached.Task.WaitAsync(Generous, Cancellation);
            Assert.Equal(SiloStatus.Active, silo.CurrentStatus);

            await recover();

            await Eventually.Holds(
                "the status changes", () => Task.FromResult(silo.CurrentStatus == SiloStatus.ShuttingDown), Generous, Cancellation);
        }
        finally
        {
            _stop.Release.SetResult();
            await stop;
        }
    }

    // Holds the stop directly after the silo's first status update.
    private sealed class HeldStop : ILifecycleParticipant<ISiloLifecycle>
    {
        public TaskCompletionSource Reached { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Release { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public void Participate(ISiloLifecycle lifecycle) =>
            lifecycle.Subscribe("held", ServiceLifecycleStage.BecomeActive - 1, static _ => Task.CompletedTask, Hold);

        private Task Hold(CancellationToken cancellationToken)
        {
            Reached.SetResult();
            return Release.Task.WaitAsync(cancellationToken);
        }
    }
}
