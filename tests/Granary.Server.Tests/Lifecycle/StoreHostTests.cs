using Granary.Grains.KeyRanges;
using Granary.Grains.Placement;
using Granary.Grains.Replication;
using Granary.Hosting.Stores;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Hosting.Internal;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Server.Tests.Lifecycle;

/// <summary>The boundary between the services of a store and those of its process.</summary>
public sealed class StoreHostTests
{
    private readonly ApplicationLifetime _lifetime = new(NullLogger<ApplicationLifetime>.Instance);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_grain_gets_its_dependencies_from_the_store_and_not_from_the_silo()
    {
        var resolvedFromSilo = false;
        await using var server = await MemoryHost.Start(silo => silo.Services.AddSingleton(_ =>
        {
            resolvedFromSilo = true;
            return new KeyRangeOptions();
        }));
        await server.Services.CreateInProcessClient().PutAsync("key", "value", cancellationToken: Cancellation);
        Assert.False(resolvedFromSilo);
    }

    [Fact]
    public async Task Every_grain_class_of_the_store_has_its_activator()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        var classes = typeof(KeyRangeGrain).Assembly.GetTypes().Where(static type => type.IsSubclassOf(typeof(Grain)));
        var activators = server.Services.GetServices<IConfigureGrainTypeComponents>().OfType<StoreGrainActivator>();
        Assert.Empty(classes.Except(activators.Select(static activator => activator.GrainClass)));
    }

    [Fact]
    public async Task A_named_store_and_its_grains_get_no_service_of_the_default_store()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        await using var named = new StoreContainer();
        named.Build(server.Services, isNamed: true);
        Assert.Null(named.GetService<IHostApplicationLifetime>());
        Assert.Null(named.GetService<ResponseBudget>());

        server.Services.GetRequiredService<StoreActivations>().Open(store: 1, named);
        var silo = server.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress.ToParsableString();
        var grain = new StoreGrainFactory(server.Services.GetRequiredService<IGrainFactory>(), storeId: 1).GetGrain<IReplicaGrain>(silo);
        var failure = await Assert.ThrowsAnyAsync<Exception>(async () => await grain.AppliedIndex(Cancellation));
        Assert.Contains("Unable to resolve service", $"{failure}", StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_process_does_not_dispose_of_an_instance_that_the_store_exports()
    {
        using var storage = new MemoryStream();
        await using var store = new StoreContainer();
        store.Registrations.AddSingleton(storage);
        await using (var process = Build(store))
        {
            Assert.Same(storage, process.GetRequiredService<MemoryStream>());
        }

        Assert.True(storage.CanRead);
    }

    [Fact]
    public async Task After_a_failed_start_the_started_services_stop_in_reverse()
    {
        var stopped = new List<string>();
        await using var store = new StoreContainer();
        foreach (var name in (string[])["first", "failing", "last"])
        {
            store.Registrations.AddSingleton<IHostedService>(new RecordingService(name, stopped));
        }

        await using var process = Build(store);
        await Assert.ThrowsAsync<IOException>(() => store.Start(Cancellation));
        await Assert.ThrowsAsync<IOException>(() => store.Stop(Cancellation));
        Assert.Equal(["failing", "first"], stopped);
    }

    [Fact]
    public async Task A_failed_background_service_of_the_store_stops_the_server()
    {
        var stopping = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _lifetime.ApplicationStopping.Register(stopping.SetResult);
        await using var store = new StoreContainer();
        store.Registrations.AddHostedService<FailingService>();
        await using var process = Build(store);
        await store.Start(Cancellation);
        await stopping.Task.WaitAsync(Generous, Cancellation);
    }

    private ServiceProvider Build(StoreContainer store)
    {
        var services = new ServiceCollection().AddSingleton<IHostApplicationLifetime>(_lifetime);
        store.ExportTo(services);
        var process = services.BuildServiceProvider();
        store.Build(process);
        return process;
    }

    private sealed class RecordingService(string name, List<string> stopped) : IHostedService
    {
        private Task Outcome => name == "failing" ? Task.FromException(new IOException()) : Task.CompletedTask;

        public Task StartAsync(CancellationToken cancellationToken) => Outcome;

        public Task StopAsync(CancellationToken cancellationToken)
        {
            stopped.Add(name);
            return Outcome;
        }
    }

    private sealed class FailingService : BackgroundService
    {
        protected override Task ExecuteAsync(CancellationToken stoppingToken) => Task.FromException(new IOException());
    }
}
