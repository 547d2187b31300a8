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

    /// <summary>SIGCONT.</summary>
    public static readonly int Continue = OperatingSystem.IsMacOS() ? 19 : 18;

    /// <summary>SIGSTOP, which a process cannot catch.</summary>
    public static readonly int StandStill = OperatingSystem.IsMacOS() ? 17 : 19;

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

    /// <summary>A shell's background job ignores SIGINT and SIGQUIT, and the programs that tests interrupt would inherit that.</summary>
    internal static void StopIgnoringInterrupts()
    {
        const nint DefaultAction = 0;
        _ = SetAction(Interrupt, DefaultAction);
        _ = SetAction(Quit, DefaultAction);
    }

    [DllImport("libc", EntryPoint = "signal")]
    private static extern nint SetAction(int signal, nint action);

    [DllImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static extern int SendSignal(int processId, int signal);
}
