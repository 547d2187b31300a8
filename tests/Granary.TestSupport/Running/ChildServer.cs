using System.Collections.Concurrent;
using System.Diagnostics;

namespace Granary.TestSupport;

/// <summary>A server in a child process, which is killed if this process exits first.</summary>
internal sealed class ChildServer : IRunningServer
{
    private static readonly ConcurrentDictionary<Process, byte> Running = new();

    private readonly Process _process;
    private readonly int _stopSignal;

    static ChildServer() => AppDomain.CurrentDomain.ProcessExit += (_, _) =>
    {
        foreach (var process in Running.Keys)
        {
            process.Kill();
        }
    };

    public ChildServer(ProcessStartInfo start, int stopSignal, Action<string> onLine)
    {
        _stopSignal = stopSignal;
        _process = new Process { StartInfo = start };
        _process.OutputDataReceived += Pass;
        _process.ErrorDataReceived += Pass;
        _process.Start();
        Running.TryAdd(_process, 0);
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();

        void Pass(object sender, DataReceivedEventArgs line)
        {
            if (line.Data is { } text)
            {
                onLine(text);
            }
        }
    }

    public int ProcessId => _process.Id;

    public bool HasExited => _process.HasExited;

    public string Describe() => ProcessThreads.Describe(ProcessId);

    public void Stop() => Signals.Send(ProcessId, _stopSignal);

    public void Discard() => _process.Kill();

    public async Task<int> WaitForExit(CancellationToken cancellationToken)
    {
        await _process.WaitForExitAsync(cancellationToken);
        return _process.ExitCode;
    }

    public void Dispose()
    {
        Running.TryRemove(_process, out _);
        _process.Dispose();
    }
}
