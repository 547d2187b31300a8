using Granary.Streams.Delivery;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Streams.Tests;

public sealed class RevisionAgesTests
{
    [Fact]
    public void A_day_of_revisions_takes_few_samples_and_each_age_is_at_most_a_twentieth_too_low()
    {
        const int Seconds = 86_400;
        var time = new FakeTimeProvider();
        var ages = new RevisionAges(time);
        for (var revision = 0; revision < Seconds; revision += 5)
        {
            ages.Record(revision);
            time.Advance(TimeSpan.FromSeconds(5));
        }

        Assert.InRange(ages.Count, 1, 400);
        for (var age = 0; age <= Seconds; age += 7)
        {
            Assert.InRange(ages.AgeOf(Seconds - age).TotalSeconds, (0.95 * age) - 5, age);
        }
    }
}
