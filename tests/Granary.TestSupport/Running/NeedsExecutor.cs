using Xunit.Sdk;
using Xunit.v3;

namespace Granary.TestSupport;

/// <summary>
/// Probes the needs of the selected tests before the first starts, and leaves out the tests whose needs are not met. A test that has
/// started can only pass or fail.
/// </summary>
public sealed class NeedsExecutor(IXunitTestAssembly assembly) : XunitTestFrameworkExecutor(assembly)
{
    /// <summary>Whether this process runs tests, unlike the benchmark tool.</summary>
    internal static bool IsRunning { get; private set; }

    public override ValueTask RunTestCases(
        IReadOnlyCollection<IXunitTestCase> testCases,
        IMessageSink executionMessageSink,
        ITestFrameworkExecutionOptions executionOptions,
        CancellationToken cancellationToken)
    {
        IsRunning = true;
        if (!OperatingSystem.IsWindows())
        {
            Signals.StopIgnoringInterrupts();
        }

        IXunitTestCase[] admitted = [.. testCases.Select(Admit).OfType<IXunitTestCase>()];
        return base.RunTestCases(admitted, executionMessageSink, executionOptions, cancellationToken);
    }

    private static IXunitTestCase? Admit(IXunitTestCase test)
    {
        if (OperatingSystem.IsWindows())
        {
            return LeftOut(test, "This suite needs signals and a shell: run it in WSL.");
        }

        var missing = Needs.Of(test).Where(static need => !Needs.IsMet(need)).ToList();
        if (missing.Count == 0)
        {
            return test;
        }

        RunJournal.Add($"left-out {string.Join(',', missing)} {test.TestCaseDisplayName}");
        return RunJournal.IsOpen ? null : LeftOut(test, string.Join(' ', missing.Select(Needs.DescribeMissing)));
    }

    // Runners other than tests/run have no summary of needs, and show a reason only in a test's result.
    private static XunitTestCase LeftOut(IXunitTestCase test, string reason) =>
        Environment.GetEnvironmentVariable("CI") is { Length: > 0 }
            ? new ExecutionErrorTestCase(test.TestMethod, test.TestCaseDisplayName, test.UniqueID, null, null, reason)
            : new XunitTestCase(test.TestMethod, test.TestCaseDisplayName, test.UniqueID, @explicit: false, skipReason: reason);
}
