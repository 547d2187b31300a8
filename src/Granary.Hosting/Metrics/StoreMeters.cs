using System.Collections.Concurrent;
using System.Diagnostics.Metrics;

namespace Granary.Hosting.Metrics;

/// <summary>The meters of one open named store.</summary>
/// <remarks>
/// Every exporter in the process is offered every instrument. The names have a suffix, so that the others skip them with one lookup.
/// </remarks>
internal sealed class StoreMeters(string store) : IMeterFactory
{
    private const char Separator = '/';

    private readonly ConcurrentDictionary<string, Lazy<Meter>> _meters = new();

    /// <summary>The name that the creator of an instrument has given to its meter.</summary>
    public static string PlainNameOf(Instrument instrument) => instrument.Meter.Name.Split(Separator)[0];

    public string NameOf(string meter) => meter + Separator + store;

    public Meter Create(MeterOptions options) =>
        _meters.GetOrAdd(options.Name, name => new(() => new Meter(new MeterOptions(NameOf(name)) { Scope = this }))).Value;

    public void Dispose()
    {
        foreach (var (_, meter) in _meters)
        {
            meter.Value.Dispose();
        }
    }
}
