using System.Security.Cryptography;
using Granary.Client;

namespace Granary.Application.Tests.Support;

/// <summary>One instance of a cluster whose replica has a fault, until that is removed.</summary>
internal sealed class SickInstance(ShopInstance shop, ShopInstance healthy, Func<ValueTask> removeFault) : IAsyncDisposable
{
    // The manual's promise.
    private static readonly TimeSpan MaxOutage = TimeSpan.FromSeconds(30);

    private bool _isRemoved;

    /// <summary>Another instance.</summary>
    public ShopInstance Healthy => healthy;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static async Task<SickInstance> Make(ShopCluster cluster, ShopInstance shop, ReplicaFault fault)
    {
        var others = cluster.Founders.Where(other => other != shop).ToList();
        switch (fault)
        {
            case ReplicaFault.CutPeerLink:
                var heal = cluster.Group.Partition(shop.Server, others.Select(static other => other.Server));
                return new SickInstance(shop, others[0], () => Done(heal));
            case ReplicaFault.StalledDisk:
                var stall = await SlowFlushes.Begin(shop.Server, TimeSpan.FromMinutes(10), Cancellation, SlowFlushes.JournalThread);
                return new SickInstance(shop, others[0], stall.DisposeAsync);
            default:
                cluster.Group.DiskOf(shop.Server).Fill(leaving: 0);
                await WriteUntilLagging(others[0], shop);
                return WithFullDisk(cluster, shop);
        }
    }

    /// <summary>Takes over an instance whose disk has been filled.</summary>
    public static SickInstance WithFullDisk(ShopCluster cluster, ShopInstance shop) =>
        new(shop, cluster.Founders.First(other => other != shop), () => Done(cluster.Group.DiskOf(shop.Server).Free));

    /// <summary>Checks the grains' state, their reminders and every kind of subscription, through a healthy instance.</summary>
    public async Task CheckThatAllGrainsWork(ShopLedger ledger)
    {
        await ledger.AddToAll(healthy, MaxOutage);
        await ledger.PlaceOrders(healthy);
        await ledger.PublishBurst(healthy);
        await ledger.Check(healthy);
        Assert.False(await IsReady());
    }

    /// <summary>Removes the fault, and waits until the same process is ready again.</summary>
    public async Task Recover()
    {
        await DisposeAsync();
        await Eventually.Holds("the instance is ready again", IsReady, Generous, Cancellation);
    }

    public ValueTask DisposeAsync() => Interlocked.Exchange(ref _isRemoved, true) ? default : removeFault();

    private static ValueTask Done(Action action)
    {
        action();
        return default;
    }

    // A replica keeps serving until it has used up its preallocated log and its write buffer.
    private static async Task WriteUntilLagging(ShopInstance healthy, ShopInstance full)
    {
        const string Key = "filler";
        var value = RandomNumberGenerator.GetBytes(1 << 20);
        await using var writer = new GranaryClient(healthy.Server.Address);
        var options = new GranaryClientOptions { Endpoints = { full.Server.Address }, CallTimeout = TimeSpan.FromSeconds(3) };
        await using var reader = new GranaryClient(options);
        await Eventually.Holds("the full replica lags", WriteAndCheck, Extended, Cancellation);

        async Task<bool> WriteAndCheck()
        {
            try
            {
                await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => writer.PutAsync(Key, value, cancellationToken: Cancellation)));
            }
            catch (GranaryException)
            {
                // A leader with a full disk rejects writes until it has handed over.
                return false;
            }

            Task reading = reader.GetAsync("health", Cancellation);
            await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return reading.IsFaulted;
        }
    }

    private async Task<bool> IsReady()
    {
        try
        {
            return await shop.Call("health", "ready") == "Healthy";
        }
        catch (HttpRequestException exception) when (exception.Message == "Unhealthy")
        {
            return false;
        }
    }
}
