using System.Text;
using Granary.Platform;
using Granary.Settings;

namespace Granary.Hosting.Lifetime;

/// <summary>
/// Reports an exhausted heap and ends the process. Logging, timers and an orderly exit all allocate, so the message and a thread are
/// prepared in advance. Every acknowledged write is durable, so this exit is as safe as a crash.
/// </summary>
internal sealed class OutOfMemoryExit : IDisposable
{
    private readonly MemoryExhaustion _exhaustion;
    private readonly AutoResetEvent _changed = new(initialState: false);
    private readonly Thread _thread;
    private volatile bool _isDisposed;

    /// <param name="format">The format of the log.</param>
    /// <param name="hasApplication">Whether an embedding application gets time to stop, as after any other failure.</param>
    public OutOfMemoryExit(LogFormat format, bool hasApplication)
    {
        var line = Encoding.UTF8.GetBytes(ProcessLimits.FatalLine($"exiting: {MemoryExhaustion.Reason}", format == LogFormat.Json));
        _thread = new Thread(() => Run(line, hasApplication)) { IsBackground = true, Name = "Out of memory" };
        _thread.Start();
        _exhaustion = new MemoryExhaustion(Report, hasApplication: hasApplication);

        void Report()
        {
            _changed.Set();
            if (!hasApplication)
            {
                // The exception must not propagate: if nothing catches it, the runtime aborts before the other thread has run.
                _thread.Join();
            }
        }
    }

    /// <summary>How long an application has after the message to stop by itself.</summary>
    public TimeSpan ExitTimeout { get; set; }

    public void Dispose()
    {
        _exhaustion.Dispose();
        _isDisposed = true;
        _changed.Set();
        _thread.Join();
        _changed.Dispose();
    }

    private void Run(byte[] line, bool hasApplication)
    {
        _changed.WaitOne();
        if (_isDisposed)
        {
            return;
        }

        SystemConsole.WriteError(line);
        if (!_changed.WaitOne(hasApplication ? ExitTimeout : TimeSpan.Zero))
        {
            SystemProcess.ExitImmediately(ServerFailedException.ExitCode);
        }
    }
}
