namespace Granary.TestBank;

/// <summary>A clock that starts at the beginning of a year. What is due in a fixture then does not depend on the day of the test.</summary>
internal sealed class BankClock(int year) : TimeProvider
{
    private readonly TimeSpan _lead = StartOf(year) - DateTimeOffset.UtcNow;

    public static DateTimeOffset StartOf(int year) => new(year, 1, 1, 0, 0, 0, TimeSpan.Zero);

    public override DateTimeOffset GetUtcNow() => DateTimeOffset.UtcNow + _lead;
}
