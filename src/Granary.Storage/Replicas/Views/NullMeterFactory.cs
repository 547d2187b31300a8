using System.Diagnostics.Metrics;

namespace Granary.Storage.Replicas.Views;

/// <summary>Creates instruments that no listener sees, for a replica or log outside a server.</summary>
public sealed class NullMeterFactory : IMeterFactory
{
    private readonly Meter _meter = new(nameof(NullMeterFactory));

    // A disposed meter still creates instruments, but does not publish them.
    private NullMeterFactory() => _meter.Dispose();

    public static NullMeterFactory Instance { get; } = new();

    public Meter Create(MeterOptions options) => _meter;

    public void Dispose()
    {
    }
}
