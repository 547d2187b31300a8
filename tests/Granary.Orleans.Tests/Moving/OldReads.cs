using System.Collections.Concurrent;
using System.Diagnostics.Metrics;

namespace Granary.Orleans.Tests.Moving;

/// <summary>Records the results that one silo counts in <c>granary.move.old_reads</c>.</summary>
internal sealed class OldReads : IDisposable
{
    private readonly MeterListener _listener = new();

    public OldReads(IMeterFactory meters)
    {
        _listener.InstrumentPublished = (instrument, listener) =>
        {
            if (instrument.Meter.Scope == meters && instrument.Name == "granary.move.old_reads")
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        _listener.SetMeasurementEventCallback<long>(
            (_, _, tags, _) => Results.Enqueue((string)tags.ToArray().Single(static tag => tag.Key == "result").Value!));
        _listener.Start();
    }

    public ConcurrentQueue<string> Results { get; } = [];

    public void Dispose() => _listener.Dispose();
}
