namespace Granary.Samples.Tests;

/// <summary>The base of the samples' tests.</summary>
public abstract class SampleTest
{
    private protected static CancellationToken Cancellation => TestContext.Current.CancellationToken;
}
