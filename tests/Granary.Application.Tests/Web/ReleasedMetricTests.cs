using System.Collections.Concurrent;
using System.Diagnostics.Metrics;

namespace Granary.Application.Tests.Web;

/// <summary>The providers still publish every released instrument, with its type and unit.</summary>
public sealed class ReleasedMetricTests : WebTest
{
    [Fact]
    public async Task The_providers_publish_every_instrument()
    {
        var list = Path.Combine(Repository.Root, "tests", "Granary.Server.Tests", "Releases", "provider-metrics.txt");
        var rows = File.ReadLines(list).Where(static line => line.Length > 0 && line[0] != '#');
        var released = rows.Select(static row => string.Join(' ', row.Split(' ', StringSplitOptions.RemoveEmptyEntries))).ToList();
        ConcurrentBag<string> published = [];
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
            published.Add($"{instrument.Meter.Name} {instrument.Name} {instrument.GetType().Name.Split('`')[0]} {instrument.Unit}");
        listener.Start();

        // Only a move publishes its counter.
        await using var old = await TestSupport.Server.Start(Product.Granary, Cancellation);
        var app = await Start(silo => silo.UseGranary().MoveToGranary(move => move.OldStore = old.Address), "Granary:Engine=memory");
        await Stop(app);

        Assert.NotEmpty(released);
        Assert.Empty(released.Except(published));
    }
}
