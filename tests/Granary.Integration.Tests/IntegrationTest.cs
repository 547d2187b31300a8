namespace Granary.Integration.Tests;

/// <summary>The base of the tests of third-party programs.</summary>
public abstract class IntegrationTest
{
    /// <summary>The timeout for conditions that eventually hold.</summary>
    public static TimeSpan Generous { get; } = Extended;

    private protected static CancellationToken Cancellation => TestContext.Current.CancellationToken;
}
