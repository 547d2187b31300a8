namespace Granary.Samples.Tests;

/// <summary>The base of the samples' tests.</summary>
public abstract class SampleTest
{
    /// <summary>The timeout for conditions that eventually hold.</summary>
    public static TimeSpan Generous { get; } = TimeSpan.FromSeconds(120);

    private protected static CancellationToken Stop => TestContext.Current.CancellationToken;
}
