using Granary.Api.Calls;
using Grpc.Core;

namespace Granary.Hosting.InProcess;

/// <summary>The calls of an embedding application during a stop. They outlast those of all other clients.</summary>
internal sealed class ApplicationCalls : IDisposable
{
    private volatile bool _isCounting;
    private int _failures;

    public LongRunningCalls LongRunning { get; } = new();

    /// <summary>The number of calls that the store could not serve since <see cref="CountFailures"/>.</summary>
    public int Failures => Volatile.Read(ref _failures);

    public string? LastError { get; private set; }

    public void CountFailures() => _isCounting = true;

    public void RecordFailure(Status status)
    {
        // A missing lease and a compacted revision are ordinary results.
        if (_isCounting && status.StatusCode is not (StatusCode.NotFound or StatusCode.OutOfRange or StatusCode.FailedPrecondition))
        {
            LastError = status.Detail;
            Interlocked.Increment(ref _failures);
        }
    }

    public void Dispose() => LongRunning.Dispose();
}
