using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Storage;

namespace Granary.Orleans.Tests.Moving;

/// <summary>A silo that stops gracefully when it is disposed.</summary>
public sealed class RunningSilo(IHost host) : IAsyncDisposable
{
    public IHost Host => host;

    public IGrainFactory Grains => host.Services.GetRequiredService<IGrainFactory>();

    public IGrainStorage Storage => host.Services.GetRequiredService<IGrainStorage>();

    public IReminderTable Reminders => host.Services.GetRequiredService<IReminderTable>();

    public GranaryMove Move => host.Services.GetRequiredService<GranaryMove>();

    public Task<GranaryMoveReport> Finish() => Move.FinishAsync(TestContext.Current.CancellationToken);

    public async Task<string> RefusedFinish() => (await Assert.ThrowsAsync<InvalidOperationException>(Finish)).Message;

    public ICounterGrain Counter(string key) => Grains.GetGrain<ICounterGrain>(key);

    public IRemindedGrain Reminded(string key) => Grains.GetGrain<IRemindedGrain>(key);

    public Task<int[]> Values(params string[] keys) => Task.WhenAll(keys.Select(key => Counter(key).Value()));

    public async Task<string[]> RemindedKeys() =>
        [.. (await Reminders.ReadRows(0, 0)).Reminders.Select(static one => one.GrainId.Key.ToString()).Order(StringComparer.Ordinal)];

    public async ValueTask DisposeAsync()
    {
        await host.StopAsync();
        await ((IAsyncDisposable)host).DisposeAsync();
    }
}
