using System.Collections.Concurrent;
using System.Globalization;

namespace Granary.Application.Tests.Support;

/// <summary>Makes the customers' calls, and checks that the shop still has everything that it has promised.</summary>
internal sealed class ShopLedger
{
    public const int Customers = 6;

    private static readonly string[] Reminded = [.. Enumerable.Range(0, 12).Select(static index => $"reminded-{index}")];
    private static readonly string[] Busy = [.. Enumerable.Range(0, Customers).Select(static index => $"busy-{index}")];

    // The least number of items in each cart. A failed call may have added one too.
    private readonly ConcurrentDictionary<string, long> _items = new();
    private readonly List<(string Cart, string Member)> _unsaved = [];

    // The acknowledged items of each queue stream.
    private readonly int[] _parcels = new int[Customers];
    private int _carts;
    private int _orders;

    public static async Task<ShopLedger> Open(ShopInstance entry)
    {
        await RegisterReminders(entry);
        return new ShopLedger();
    }

    public static Task RegisterReminders(ShopInstance entry) => Task.WhenAll(Reminded.Select(cart => entry.Call("remind", cart)));

    /// <summary>Adds items that are saved only at deactivation, until several are on a member.</summary>
    public async Task AddUnsaved(ShopInstance shop)
    {
        for (var attempt = 0; _unsaved.Count(one => one.Member == shop.Server.MemberName) < 5; attempt++)
        {
            Assert.True(attempt < 500, $"No grains are placed on {shop.Server.MemberName}.");
            var cart = $"unsaved-{_carts++}";
            _unsaved.Add((cart, await shop.Call("add-unsaved", cart)));
        }
    }

    /// <summary>Records a member's exit. After a clean one, its unsaved items must be in the store.</summary>
    public void RecordExit(ShopInstance shop, bool isClean)
    {
        foreach (var (cart, _) in _unsaved.Where(one => isClean && one.Member == shop.Server.MemberName))
        {
            _items[cart] = 1;
        }

        _unsaved.RemoveAll(one => one.Member == shop.Server.MemberName);
    }

    /// <summary>Keeps adding items and orders during a change. Returns the errors of the failed calls.</summary>
    public async Task<IReadOnlyCollection<string>> Serve(ShopInstance entry, Func<Task> change)
    {
        ConcurrentBag<string> errors = [];
        var changing = change();
        var orders = Repeat(() => entry.Order($"{_orders++}"), TimeSpan.FromMilliseconds(500));
        var items = Busy.Select(cart => Repeat(() => Add(entry, cart), TimeSpan.FromMilliseconds(100)));
        var parcels = _parcels.Select((_, stream) => Repeat(() => Publish(entry, stream), TimeSpan.FromMilliseconds(200)));
        await Task.WhenAll([changing, orders, .. items, .. parcels]);
        return errors;

        async Task Repeat(Func<Task> call, TimeSpan pause)
        {
            while (!changing.IsCompleted)
            {
                try
                {
                    await call();
                }
                catch (HttpRequestException exception)
                {
                    errors.Add(exception.Message);
                }

                await changing.WaitAsync(pause).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <summary>Waits until every cart so far, and new ones, have saved an item through an instance.</summary>
    public async Task AddToAll(ShopInstance entry, TimeSpan deadline)
    {
        var added = Enumerable.Range(0, 30).Select(_ => $"new-{_carts++}");
        var carts = _items.Keys.Union(_unsaved.Select(static one => one.Cart)).Union(Reminded).Union(added).ToList();
        var adding = carts.Select(cart => Eventually.Holds($"the cart {cart} saves", () => TryAdd(cart), deadline, default));
        await Task.WhenAll(adding).WaitAsync(deadline);
        _unsaved.Clear();

        async Task<bool> TryAdd(string cart)
        {
            try
            {
                await Add(entry, cart);
                return true;
            }
            catch (HttpRequestException)
            {
                return false;
            }
        }
    }

    /// <summary>Places enough orders to have one in each silo's partitions.</summary>
    public async Task PlaceOrders(ShopInstance entry)
    {
        for (var order = 0; order < 20; order++)
        {
            await entry.Order($"{_orders++}");
        }
    }

    /// <summary>Publishes faster than the subscribers save, so that the queues have a backlog.</summary>
    public Task PublishBurst(ShopInstance entry) => Task.WhenAll(_parcels.Select(async (_, stream) =>
    {
        for (var item = 0; item < 30; item++)
        {
            await Publish(entry, stream);
        }
    }));

    public async Task Check(ShopInstance entry)
    {
        await Task.WhenAll(Reminded.Select(entry.AwaitTick));
        foreach (var (cart, promised) in _items)
        {
            var found = await entry.Count(cart);
            Assert.True(found >= promised, $"The cart {cart} has {found} of {promised} items.");
        }

        for (var order = 0; order < _orders; order++)
        {
            await entry.AwaitOrder($"{order}");
        }

        await Task.WhenAll(_parcels.Select((published, stream) => Eventually.Holds(
            $"stream {stream} delivers {published} items", async () => await Delivered(entry, stream) >= published, Generous, default)));
    }

    private static async Task<int> Delivered(ShopInstance entry, int stream)
    {
        var count = int.Parse(await entry.Call("parcels", $"{stream}"), CultureInfo.InvariantCulture);
        Assert.True(count >= 0, $"Stream {stream} has skipped an item.");
        return count;
    }

    private async Task Add(ShopInstance entry, string cart)
    {
        await entry.Call("add", cart);
        _items.AddOrUpdate(cart, 1, static (_, items) => items + 1);
    }

    private async Task Publish(ShopInstance entry, int stream)
    {
        await entry.Call("publish", $"{stream}/{_parcels[stream]}");
        _parcels[stream]++;
    }
}
