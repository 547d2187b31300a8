using Xunit;

namespace Granary.TestSupport;

/// <summary>Shows the logs of servers in the output of a test that has failed.</summary>
public static class FailureOutput
{
    /// <summary>Disposes of servers during a test's cleanup. Their log is read afterwards, so that it has their last lines.</summary>
    public static async ValueTask DisposeAndShow(IAsyncDisposable servers, Func<string> log)
    {
        try
        {
            await servers.DisposeAsync();
        }
        finally
        {
            if (TestContext.Current.TestState?.Result != TestResult.Passed)
            {
                TestContext.Current.TestOutputHelper?.WriteLine(log());
            }
        }
    }
}
