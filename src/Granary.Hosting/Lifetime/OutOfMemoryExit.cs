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

    public OutOfMemoryExit(LogFormat format)
    {
        var line = Encoding.UTF8.GetBytes(ProcessLimits.FatalLine($"exiting: {MemoryExhaustion.Reason}", format == LogFormat.Json));
        _thread = new Thread(() => Run(line)) { IsBackground = true, Name = "Out of memory" };
        _thread.Start();
        _exhaustion = new MemoryExhaustion(Report);

        void Report()
        {
            _changed.Set();

            // The exception must not propagate: if nothing catches it, the runtime aborts before the other thread has run.
            _thread.Join();
        }
    }

    public void Dispose()
    {
        _exhaustion.Dispose();
        _isDisposed = true;
        _changed.Set();
        _thread.Join();
        _changed.Dispose();
    }

    private void Run(byte[] line)
    {
        _changed.WaitOne();
        if (_isDisposed)
        {
            return;
        }

        SystemConsole.WriteError(line);
        SystemProcess.ExitImmediately(ServerFailedException.ExitCode);
    }
}
