namespace Granary.Client.Tests.Packages;

/// <summary>An example program that runs until it is stopped.</summary>
internal sealed class RunningExample(string program, string[] arguments, params (string Name, string Value)[] variables) : IAsyncDisposable
{
    private readonly Daemon _daemon = new(Tool.Start(program, arguments, variables)) { KillsProcessTree = true };

    /// <summary>The time allowed for a start. The examples are not precompiled, and other suites run concurrently.</summary>
    public static TimeSpan StartTimeout { get; } = TimeSpan.FromMinutes(2);

    /// <summary>The program's recent output.</summary>
    public IReadOnlyCollection<string> Lines => _daemon.Lines;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Waits for a task, and fails with the program's output if the program exits first.</summary>
    public async Task RunUntil(Task task)
    {
        if (await Task.WhenAny(task, _daemon.WaitForExit(Cancellation)) != task)
        {
            Assert.Fail($"The example has exited: {string.Join('\n', _daemon.Lines)}");
        }

        await task;
    }

    public async Task<string> AwaitLine(string words)
    {
        await RunUntil(Eventually.Holds(words, () => Task.FromResult(Lines.Any(HasWords)), StartTimeout, Cancellation));
        return Lines.First(HasWords);

        bool HasWords(string line) => line.Contains(words, StringComparison.Ordinal);
    }

    /// <summary>Sends SIGTERM, after which the program must exit with code 0.</summary>
    public async Task Terminate() => Assert.Equal(0, await _daemon.Stop(Cancellation));

    public ValueTask DisposeAsync() => _daemon.DisposeAsync();
}
