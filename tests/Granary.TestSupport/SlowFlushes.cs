using System.Diagnostics;

namespace Granary.TestSupport;

/// <summary>Delays the flushes of a running server, by strace, until it is disposed.</summary>
public sealed class SlowFlushes : IAsyncDisposable
{
    /// <summary>The name of a Raft journal's thread, as far as Linux keeps it.</summary>
    public const string JournalThread = "granary raft jo";

    private const string Calls = "fsync,fdatasync";

    private readonly Process _strace;

    private SlowFlushes(Process strace) => _strace = strace;

    /// <summary>Returns when strace has attached.</summary>
    /// <param name="thread">The start of the names of the threads to delay; null for all threads.</param>
    /// <param name="isOnce">Whether only each thread's next flush is delayed.</param>
    public static async Task<SlowFlushes> Begin(
        Server server, TimeSpan delay, CancellationToken cancellationToken, string? thread = null, bool isOnce = false)
    {
        string[] targets = thread is null
            ? ["-f", "-p", $"{server.ProcessId}"]
            : ["-p", string.Join(',', ProcessThreads.IdsOf(server.ProcessId, thread))];
        var inject = $"inject={Calls}:delay_enter={(long)delay.TotalMicroseconds}{(isOnce ? ":when=1" : "")}";
        var flushes = new SlowFlushes(Tool.Start(
            Needs.Use(Need.Strace), [.. targets, "-e", $"trace={Calls}", "-e", inject, "-o", "/dev/null"]));
        var line = await flushes._strace.StandardError.ReadLineAsync(CancellationToken.None);
        if (line?.Contains(" attached", StringComparison.Ordinal) is not true)
        {
            await flushes.DisposeAsync();
            throw new InvalidOperationException($"strace has failed: {line}");
        }

        return flushes;
    }

    public async ValueTask DisposeAsync()
    {
        _strace.Kill();
        await _strace.WaitForExitAsync();
        _strace.Dispose();
    }
}
