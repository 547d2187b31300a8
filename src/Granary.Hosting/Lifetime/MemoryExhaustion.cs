using System.Runtime.ExceptionServices;

namespace Granary.Hosting.Lifetime;

/// <summary>Detects that the managed heap of this process is exhausted.</summary>
/// <remarks>
/// The allocation that fails can be anywhere, such as in a timer's callback or between a task and its continuation, and libraries catch
/// the exception. The server would keep running with parts of it waiting forever. This class therefore observes the exception where it is
/// thrown. One allocation that is too large for a heap that is less than half full fails only its own operation, and is ignored.
/// </remarks>
internal sealed class MemoryExhaustion : IDisposable
{
    public static readonly long LimitBytes = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    private readonly Action _onExhausted;
    private readonly long _minHeapBytes;
    private bool _isReported;

    /// <param name="onExhausted">Called once, on the thread whose allocation failed. It should not allocate.</param>
    /// <param name="minHeapBytes">The size below which the heap is not exhausted; null for half of its limit.</param>
    public MemoryExhaustion(Action onExhausted, long? minHeapBytes = null)
    {
        _onExhausted = onExhausted;
        _minHeapBytes = minHeapBytes ?? LimitBytes / 2;
        AppDomain.CurrentDomain.FirstChanceException += Observe;
    }

    public static string Reason { get; } =
        $"out of memory: the .NET heap has reached its limit of {LimitBytes >> 20} MiB; raise the memory limit or reduce the load";

    public void Dispose() => AppDomain.CurrentDomain.FirstChanceException -= Observe;

    private void Observe(object? sender, FirstChanceExceptionEventArgs thrown)
    {
        if (thrown.Exception is not OutOfMemoryException
            || GC.GetTotalMemory(forceFullCollection: false) < _minHeapBytes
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
