using System.Diagnostics;

namespace Granary.Cluster.Tests;

/// <summary>Makes every fdatasync of a running server fail with EIO, by strace, until it is disposed.</summary>
internal sealed class FailingFlush : IAsyncDisposable
{
    private readonly Process _strace;

    private FailingFlush(Process strace) => _strace = strace;

    /// <summary>Returns when strace has attached to every thread: no flush that begins afterwards succeeds.</summary>
    public static async Task<FailingFlush> Begin(Server server, CancellationToken cancellationToken)
    {
        var strace = Tool.Start(
            await Repository.Tool("get-strace", cancellationToken),
            ["-f", "-p", $"{server.ProcessId}", "-e", "trace=fdatasync", "-e", "inject=fdatasync:error=EIO", "-o", "/dev/null"]);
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

    public async ValueTask DisposeAsync()
    {
        _strace.Kill();
        await _strace.WaitForExitAsync();
        _strace.Dispose();
    }
}
