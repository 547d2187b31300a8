using System.Diagnostics;
using Granary.Api.Identity;

namespace Granary.Api.Tests;

/// <summary>What the duration of a rejected login reveals.</summary>
[Collection(AloneInProcess.Name)]
public sealed class PasswordTests
{
    private const int Tries = 31;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_wrong_password_takes_as_long_as_a_user_that_is_not_there()
    {
        using var passwords = new Passwords(cost: 8);
        var hash = await passwords.Hash("right", Cancellation);
        Assert.True(await passwords.Verify("right", hash, Cancellation));
        Assert.False(await passwords.Verify("", null, Cancellation));

        // Alternates the two, and takes the minimum of each, because other load on the machine only adds time.
        var (wrong, nobody) = (new List<double>(), new List<double>());
        for (var i = 0; i < Tries; i++)
        {
            var start = Stopwatch.GetTimestamp();
            Assert.False(await passwords.Verify("wrong", hash, Cancellation));
            wrong.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
            start = Stopwatch.GetTimestamp();
            Assert.False(await passwords.Verify("wrong", null, Cancellation));
            nobody.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
        }

        // The machine's speed may change between the two minimums, or within the pairs. A real difference shows in both ratios.
        double[] ratios = [wrong.Min() / nobody.Min(), wrong.Zip(nobody, static (one, other) => one / other).Order().ElementAt(Tries / 2)];
        Assert.True(ratios.Any(static ratio => ratio is > 0.7 and < 1.4), $"a wrong password takes {string.Join(" or ", ratios)} times as long");
    }
}
