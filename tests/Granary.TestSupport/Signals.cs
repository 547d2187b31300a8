using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Granary.TestSupport;

/// <summary>Sends signals to a child process. .NET itself can only kill one.</summary>
public static class Signals
{
    public const int Interrupt = 2;

    public const int Quit = 3;

    public const int Kill = 9;

    public const int Terminate = 15;

    /// <summary>SIGCONT on Linux.</summary>
    public const int Continue = 18;

    /// <summary>SIGSTOP on Linux, which a process cannot catch.</summary>
    public const int StandStill = 19;

    // ESRCH on Linux.
    private const int NoSuchProcess = 3;

    public static void Send(Process process, int signal) => Send(process.Id, signal);

    public static void Send(int processId, int signal)
    {
        if (!TrySend(processId, signal))
        {
            throw new InvalidOperationException($"There is no process {processId} to send signal {signal} to.");
        }
    }

    /// <summary>Returns false if the process has exited.</summary>
    public static bool TrySend(int processId, int signal)
    {
        if (SendSignal(processId, signal) == 0)
        {
            return true;
        }

        if (Marshal.GetLastPInvokeError() != NoSuchProcess)
        {
            throw new InvalidOperationException($"Signal {signal} to process {processId} failed: {Marshal.GetLastPInvokeErrorMessage()}");
        }

        return false;
    }

    [DllImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static extern int SendSignal(int processId, int signal);
}
