using System.Diagnostics;
using Grpc.Core;

namespace Granary.Api.Metrics;

/// <summary>
/// The counters of one gRPC method. They are plain integers, not instruments: updated by every call, and read on demand.
/// </summary>
internal sealed class RpcMethodMetrics(string service, string method, string type, bool isStream)
{
    private static readonly int Codes = Enum.GetValues<StatusCode>().Length;

    private readonly long[] _handled = new long[Codes];
    private long _started;
    private long _received;
    private long _sent;
    private long _firstEndedAt;
    private volatile DurationCounts? _durations;

    public string Service => service;

    public string Method => method;

    /// <summary>unary, client_stream, server_stream or bidi_stream.</summary>
    public string Type => type;

    public bool IsStream => isStream;

    /// <summary>Whether a call lasts until something else happens, such as the release of a lock.</summary>
    public bool WaitsByDesign { get; } = isStream || method is "Lock" or "Campaign" or "StoreCreate";

    public long Started => Interlocked.Read(ref _started);

    /// <summary>Whether a call has started and not ended. It is not exact while calls start and end.</summary>
    public bool HasCallsInProgress => _handled.Sum() < Started;

    public long MessagesReceived => isStream ? Interlocked.Read(ref _received) : Started;

    public long MessagesSent => isStream ? Interlocked.Read(ref _sent) : Handled(StatusCode.OK);

    public long Handled(StatusCode code) => Interlocked.Read(ref _handled[(int)code]);

    /// <summary>Starts recording the durations of its calls, unless that has already started.</summary>
    public DurationCounts Measure() => _durations ??= new DurationCounts();

    public void CountDuration(TimeSpan duration)
    {
        _durations?.Add(duration);
        if (Volatile.Read(ref _firstEndedAt) == 0)
        {
            Volatile.Write(ref _firstEndedAt, Stopwatch.GetTimestamp());
        }
    }

    /// <summary>Whether a call that has just been counted had started before any other ended.</summary>
    public bool IsAmongFirstCalls(TimeSpan duration) => Stopwatch.GetElapsedTime(Volatile.Read(ref _firstEndedAt)) <= duration;

    public void CountStarted() => Interlocked.Increment(ref _started);

    public void CountHandled(StatusCode code)
    {
        var index = (int)code;
        Interlocked.Increment(ref _handled[index >= 0 && index < Codes ? index : (int)StatusCode.Unknown]);
    }

    public void CountReceived() => Interlocked.Increment(ref _received);

    public void CountSent() => Interlocked.Increment(ref _sent);
}
