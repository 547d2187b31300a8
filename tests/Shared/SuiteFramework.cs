using System.Reflection;
using Xunit.Sdk;
using Xunit.v3;

[assembly: TestFramework(typeof(Granary.TestSupport.SuiteFramework))]

namespace Granary.TestSupport;

/// <summary>Shows every runner, also an IDE, only the tests of this run's tier. A filter selects among the tests of all tiers.</summary>
internal sealed partial class SuiteFramework : XunitTestFramework
{
    private static readonly bool HasFilter = Environment.GetCommandLineArgs().Any(static argument =>
        argument.StartsWith("--filter", StringComparison.Ordinal) && !argument.StartsWith("--filter-not", StringComparison.Ordinal));

    protected override ITestFrameworkDiscoverer CreateDiscoverer(Assembly assembly) => new Discoverer(Describe(assembly));

    private static XunitTestAssembly Describe(Assembly assembly) =>
        new(assembly, configFilePath: null, version: assembly.GetName().Version);

    private sealed class Discoverer(IXunitTestAssembly assembly) : XunitTestFrameworkDiscoverer(assembly)
    {
        protected override ValueTask<bool> FindTestsForMethod(
            IXunitTestMethod testMethod,
            ITestFrameworkDiscoveryOptions discoveryOptions,
            Func<ITestCase, ValueTask<bool>> discoveryCallback)
        {
            return base.FindTestsForMethod(testMethod, discoveryOptions, Report);

            ValueTask<bool> Report(ITestCase test) => HasFilter || Tier.Includes(test.Traits) ? discoveryCallback(test) : new(true);
        }
    }
}
