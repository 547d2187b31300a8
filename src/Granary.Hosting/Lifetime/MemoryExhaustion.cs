using System.Runtime.ExceptionServices;

namespace Granary.Hosting.Lifetime;

/// <summary>Detects that the managed heap of this process is exhausted.</summary>
/// <remarks>
/// The allocation that fails can be anywhere, such as in a timer's callback or between a task and its continuation, and libraries catch
/// the exception. The server would keep running with parts of it waiting forever. This class therefore observes the exception where it is
/// thrown. One allocation that is too large for a heap that is less than half full fails only its own operation, and is ignored. So is
/// one of an embedding application, whose code receives the exception as it would without the server.
/// </remarks>
internal sealed class MemoryExhaustion : IDisposable
{
    public static readonly long LimitBytes = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    private readonly Action _onExhausted;
    private readonly long _minHeapBytes;
    private readonly bool _hasApplication;
    private bool _isReported;

    /// <param name="onExhausted">Called once, on the thread whose allocation failed. It should not allocate.</param>
    /// <param name="minHeapBytes">The size below which the heap is not exhausted; null for half of its limit.</param>
    /// <param name="hasApplication">Whether the process also runs an application's code.</param>
    public MemoryExhaustion(Action onExhausted, long? minHeapBytes = null, bool hasApplication = false)
    {
        _onExhausted = onExhausted;
        _minHeapBytes = minHeapBytes ?? LimitBytes / 2;
        _hasApplication = hasApplication;
        if (hasApplication)
        {
            ApplicationAllocations.Prepare();
        }

        AppDomain.CurrentDomain.FirstChanceException += Observe;
    }

    public static string Reason { get; } =
        $"out of memory: the .NET heap has reached its limit of {LimitBytes >> 20} MiB; raise the memory limit or reduce the load";

    public void Dispose() => AppDomain.CurrentDomain.FirstChanceException -= Observe;

    private void Observe(object? sender, FirstChanceExceptionEventArgs thrown)
    {
        if (thrown.Exception is not OutOfMemoryException failure
            || GC.GetTotalMemory(forceFullCollection: false) < _minHeapBytes
            || (_hasApplication && ApplicationAllocations.IsOwnFailure(failure))
            || Interlocked.Exchange(ref _isReported, true))
        {
            return;
        }

        try
        {
            _onExhausted();
        }
        catch (OutOfMemoryException)
        {
            // An exception must not leave this handler. The next failed allocation repeats the report.
            Volatile.Write(ref _isReported, false);
        }
    }
}
