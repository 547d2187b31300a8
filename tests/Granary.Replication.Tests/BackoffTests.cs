using Granary.Platform;

namespace Granary.Replication.Tests;

public sealed class BackoffTests
{
    [Theory]
    [InlineData(1, 1)]
    [InlineData(3, 4)]
    [InlineData(4, 5)]
    [InlineData(int.MaxValue, 5)]
    public void The_delay_doubles_up_to_the_longest(int failures, int seconds) =>
        Assert.Equal(TimeSpan.FromSeconds(seconds), new Backoff(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(5)).After(failures));

    [Theory]
    [InlineData(0, 1)]
    [InlineData(2, 4)]
    [InlineData(4, 5)]
    public void The_next_delay_is_twice_the_previous_one_within_the_bounds(int previous, int seconds)
    {
        var backoff = new Backoff(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(5));

        Assert.Equal(TimeSpan.FromSeconds(seconds), backoff.Next(TimeSpan.FromSeconds(previous)));
    }

    [Fact]
    public async Task An_operation_is_retried_until_its_exception_is_rejected()
    {
        var attempts = 0;
        var retrying = default(Backoff).Retry<int, IOException>(
            () => throw new IOException($"{++attempts}"), _ => attempts < 3, TimeProvider.System, TestContext.Current.CancellationToken);
        Assert.Equal("3", (await Assert.ThrowsAsync<IOException>(() => retrying)).Message);
    }
}
