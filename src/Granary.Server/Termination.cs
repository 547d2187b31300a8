using System.Runtime.InteropServices;
using Granary.Platform;

namespace Granary.Server;

/// <summary>
/// Exposes SIGINT and SIGTERM as a token, from before the first action that would need cleanup. After a signal the command finishes its
/// work. If that times out or a second signal arrives, the process exits.
/// </summary>
internal sealed class Termination : IDisposable
{
    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _requested = new();
    private readonly TimeSpan _timeout;
    private readonly List<PosixSignalRegistration> _signals;
    private Timer? _deadline;
    private bool _isOver;

    /// <param name="timeout">How long finishing may take.</param>
    public Termination(TimeSpan timeout)
    {
        _timeout = timeout;
        _signals = [.. SystemProcess.StopSignals.Select(signal => PosixSignalRegistration.Create(signal, Request))];
    }

    public CancellationToken Requested => _requested.Token;

    public void Dispose()
    {
        _signals.ForEach(static signal => signal.Dispose());
        lock (_gate)
        {
            _isOver = true;
            _deadline?.Dispose();
            _requested.Dispose();
        }
    }

    private void Request(PosixSignalContext context)
    {
        var exitCode = context.Signal == PosixSignal.SIGINT ? 130 : 143;
        if (_deadline is not null)
        {
            Environment.Exit(exitCode);
        }

        context.Cancel = true;
        lock (_gate)
        {
            if (!_isOver)
            {
                _deadline = new Timer(_ => Environment.Exit(exitCode), null, _timeout, Timeout.InfiniteTimeSpan);
                _requested.Cancel();
            }
        }
    }
}
