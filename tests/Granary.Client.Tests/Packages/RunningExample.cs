using System.Diagnostics;

namespace Granary.Client.Tests.Packages;

/// <summary>An example program that runs until it is stopped.</summary>
internal sealed class RunningExample : IDisposable
{
    private readonly Process _process;
    private readonly Task<string[]> _output;

    public RunningExample(string program, string[] arguments, params (string Name, string Value)[] environment)
    {
        _process = Tool.Start(program, arguments, environment);
        _output = Task.WhenAll(_process.StandardOutput.ReadToEndAsync(Stop), _process.StandardError.ReadToEndAsync(Stop));
    }

    /// <summary>The time allowed for a start. The examples are not precompiled, and other suites run concurrently.</summary>
    public static TimeSpan StartTimeout { get; } = TimeSpan.FromMinutes(2);

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    /// <summary>Waits for a task, and fails with the program's output if the program exits first.</summary>
    public async Task RunUntil(Task task)
    {
        if (await Task.WhenAny(task, _process.WaitForExitAsync(Stop)) != task)
        {
            Assert.Fail($"The example has exited: {string.Concat(await _output)}");
        }

        await task;
    }

    /// <summary>Sends SIGTERM, after which the program must exit with code 0.</summary>
    public async Task Terminate()
    {
        Signals.Send(_process, Signals.Terminate);
        await _process.WaitForExitAsync(Stop);
        Assert.Equal(0, _process.ExitCode);
    }

    public void Dispose()
    {
        _process.Kill(entireProcessTree: true);
        _process.Dispose();
    }
}
