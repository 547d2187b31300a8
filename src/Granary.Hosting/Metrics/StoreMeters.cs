using System.Collections.Concurrent;
using System.Diagnostics.Metrics;

namespace Granary.Hosting.Metrics;

/// <summary>The meters of one open named store, or of a server beside an application.</summary>
/// <remarks>
/// Every exporter in the process is offered every instrument. The names have a suffix, so that the others skip them with one lookup.
/// </remarks>
internal sealed class StoreMeters(string store, string renamedPrefix = "") : IMeterFactory
{
    private const char Separator = '/';

    private readonly ConcurrentDictionary<string, Lazy<Meter>> _meters = new();

    /// <summary>The name that the creator of an instrument has given to its meter.</summary>
    public static string PlainNameOf(Instrument instrument) => instrument.Meter.Name.Split(Separator)[0];

    /// <summary>Renames only the meters of Orleans and Kestrel, which the application's exporter would add to its own.</summary>
    public static StoreMeters BesideApplication() => new("granary", renamedPrefix: "Microsoft.");

    public string NameOf(string meter) => meter.StartsWith(renamedPrefix, StringComparison.Ordinal) ? meter + Separator + store : meter;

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
