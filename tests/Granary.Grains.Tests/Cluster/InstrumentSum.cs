using System.Diagnostics.Metrics;

namespace Granary.Grains.Tests.Cluster;

/// <summary>The sum of one silo's counter since this object was created.</summary>
internal sealed class InstrumentSum : IDisposable
{
    private readonly MeterListener _listener = new();
    private long _value;

    public InstrumentSum(Instrument instrument)
    {
        _listener.SetMeasurementEventCallback<int>((_, value, _, _) => Interlocked.Add(ref _value, value));
        _listener.SetMeasurementEventCallback<long>((_, value, _, _) => Interlocked.Add(ref _value, value));
        _listener.EnableMeasurementEvents(instrument);
    }

    public long Value => Interlocked.Read(ref _value);

    public void Dispose() => _listener.Dispose();
}
