using System.Diagnostics;

namespace Granary.TestSupport;

/// <summary>Makes flushes fail, by strace. An instance fails one system call of a running server until it is disposed.</summary>
internal sealed class FailingFlush : IAsyncDisposable
{
    private readonly Process _strace;

    private FailingFlush(Process strace) => _strace = strace;

    /// <summary>Returns when strace has attached to every thread: no flush that begins afterwards succeeds.</summary>
    public static async Task<FailingFlush> Begin(Server server, CancellationToken cancellationToken, string call = "fdatasync")
    {
        var strace = Tool.Start(
            Needs.Use(Need.Strace),
            ["-f", "-p", $"{server.ProcessId}", "-e", $"trace={call}", "-e", $"inject={call}:error=EIO", "-o", "/dev/null"]);
        var failing = new FailingFlush(strace);
        try
        {
            var line = await strace.StandardError.ReadLineAsync(cancellationToken);
            Assert.Contains($"Process {server.ProcessId} attached", line, StringComparison.Ordinal);
            return failing;
        }
        catch
        {
            await failing.DisposeAsync();
            throw;
        }
    }

    /// <summary>Returns a launcher under which every flush of one file or directory fails.</summary>
    /// <remarks>
    /// strace stops a new thread at every system call until its first traced one, so set_robust_list, which each thread calls at its start,
    /// is traced too. Otherwise a garbage collection can livelock: its next suspension signal arrives during the return from the last.
    /// </remarks>
    public static string[] Launcher(string path, string error = "EIO") =>
    [
        Needs.Use(Need.Strace), "-D", "-f", "--seccomp-bpf", "-qqq", "-o", "/dev/null", "-P", path,
        "-e", "trace=fsync,fdatasync,set_robust_list", "-e", $"inject=fsync,fdatasync:error={error}",
    ];

    public async ValueTask DisposeAsync()
    {
        _strace.Kill();
        await _strace.WaitForExitAsync();
        _strace.Dispose();
    }
}
