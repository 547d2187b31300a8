using System.Reflection;
using Xunit.Sdk;
using Xunit.v3;

namespace Granary.TestSupport;

/// <summary>
/// Probes the needs of the selected tests before the first starts, and leaves out the tests whose needs are not met. A test that has
/// started can only pass or fail. Without <c>tests/run</c>, which reports what was left out, all tests run.
/// </summary>
public sealed class NeedsFramework : XunitTestFramework
{
    protected override ITestFrameworkExecutor CreateExecutor(Assembly assembly) =>
        new Executor(new XunitTestAssembly(assembly, configFilePath: null, version: assembly.GetName().Version));

    private sealed class Executor(IXunitTestAssembly assembly) : XunitTestFrameworkExecutor(assembly)
    {
        public override ValueTask RunTestCases(
            IReadOnlyCollection<IXunitTestCase> testCases,
            IMessageSink executionMessageSink,
            ITestFrameworkExecutionOptions executionOptions,
            CancellationToken cancellationToken)
        {
            if (RunJournal.IsOpen)
            {
                Signals.StopIgnoringInterrupts();
                testCases = [.. testCases.Where(Admit)];
            }

            return base.RunTestCases(testCases, executionMessageSink, executionOptions, cancellationToken);
        }

        private static bool Admit(IXunitTestCase test)
        {
            var missing = Needs.Of(test).Where(static need => !Needs.IsMet(need)).ToList();
            if (missing.Count > 0)
            {
                RunJournal.Add($"left-out {string.Join(',', missing)} {test.TestCaseDisplayName}");
            }

            return missing.Count == 0;
        }
    }
}
