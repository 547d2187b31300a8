using System.Diagnostics;
using System.IO.MemoryMappedFiles;

namespace Granary.Nemesis.Tests.Machines;

/// <summary>The clocks and the disk speed of one server, which a test can change. No other process is affected.</summary>
/// <remarks>
/// A freeze must change the monotonic clocks before the process reads them again. libfaketime could do that only by parsing a file at each
/// read, so this class preloads <c>machine.c</c>, which reads its settings from shared memory.
/// </remarks>
internal sealed class Machine : IDisposable
{
    // The positions of the fields in the shared file.
    private const int Wall = 0;
    private const int Elapsed = 8;
    private const int HasReadBootTime = 16;
    private const int FlushDelay = 24;

    private readonly string _directory = Directory.CreateTempSubdirectory("granary-machine-").FullName;
    private readonly Server _server;
    private readonly MemoryMappedViewAccessor _shared;

    public Machine(Server server)
    {
        using var file = MemoryMappedFile.CreateFromFile(SharedFile, FileMode.CreateNew, null, FlushDelay + sizeof(long));
        (_server, _shared) = (server, file.CreateViewAccessor());
    }

    private string SharedFile => Path.Combine(_directory, "settings");

    /// <summary>Makes the server use this machine from its next start.</summary>
    public async Task Install(CancellationToken cancellationToken)
    {
        // A P/Invoke of "libc" bypasses preloaded libraries, but first searches the library path for this name.
        var library = Path.Combine(_directory, "libc.so");
        var source = Path.Combine(Repository.Root, "tests", "Granary.Nemesis.Tests", "Machines", "machine.c");
        await Command.Run(Needs.Use(Need.Linker), "-shared", "-fPIC", "-O2", "-o", library, source);
        _server.Variables["LD_PRELOAD"] = library;
        _server.Variables["LD_LIBRARY_PATH"] = _directory;
        _server.Variables["MACHINE_SETTINGS"] = SharedFile;
    }

    /// <summary>Steps the wall clock.</summary>
    public void StepClock(TimeSpan step) => Add(Wall, step);

    /// <summary>Makes each flush wait. A change also applies to the flushes that are already waiting.</summary>
    public void DelayFlushes(TimeSpan delay) => _shared.Write(FlushDelay, (long)delay.TotalNanoseconds);

    /// <summary>Pauses the server as a hypervisor does: none of its clocks notices. Returns false if it has exited.</summary>
    public async Task<bool> Freeze(Func<Task> meanwhile, CancellationToken cancellationToken)
    {
        Assert.True(_shared.ReadInt64(HasReadBootTime) == 1, "The clock of the leader lease bypasses the preloaded library.");
        var process = _server.ProcessId;
        if (!Signals.TrySend(process, Signals.StandStill))
        {
            return false;
        }

        // The clocks would go backward for a thread that still ran. So would the coarse clock, without a margin of one tick.
        await Eventually.Holds(
            "all threads have stopped", () => Task.FromResult(!_server.IsRunning || HasStopped(process)), Generous, cancellationToken);
        var start = Stopwatch.GetTimestamp();
        await meanwhile();
        var hidden = Stopwatch.GetElapsedTime(start) - TimeSpan.FromMilliseconds(10);
        Add(Wall, -hidden);
        Add(Elapsed, -hidden);
        return Signals.TrySend(process, Signals.Continue);
    }

    public void Dispose()
    {
        _shared.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    private static bool HasStopped(int process)
    {
        try
        {
            return Directory.GetDirectories($"/proc/{process}/task")
                .All(static thread => File.ReadAllText($"{thread}/stat").Contains(") T ", StringComparison.Ordinal));
        }
        catch (IOException)
        {
            // A thread has just exited.
            return false;
        }
    }

    private void Add(int field, TimeSpan time) => _shared.Write(field, _shared.ReadInt64(field) + (long)time.TotalNanoseconds);
}
