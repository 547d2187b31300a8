using System.Reflection;
using Xunit.v3;

namespace Granary.TestSupport;

// Only the suites that reference Granary.TestSupport have this part.
internal sealed partial class SuiteFramework
{
    protected override ITestFrameworkExecutor CreateExecutor(Assembly assembly) => new NeedsExecutor(Describe(assembly));
}
