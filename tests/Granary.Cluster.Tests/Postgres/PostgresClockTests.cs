using System.Diagnostics;
using System.Globalization;
using Google.Protobuf;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>Leadership, leases and membership depend on elapsed time, and are unaffected when the wall clock is changed.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Faketime, Need.Postgres)]
public sealed class PostgresClockTests : PostgresTest
{
    private const long TtlSeconds = 120;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_clock_that_jumps_an_hour_on_one_member_changes_nothing(bool isLeader)
    {
        var (leader, follower) = (NotStarted(null, "--election-timeout=10000"), NotStarted(null, "--election-timeout=10000"));
        var jumping = isLeader ? leader : follower;
        await FakeClock.Set(jumping, "+0", Cancellation);
        await leader.StartAgain(Cancellation);
        await follower.StartAgain(Cancellation);
        var granted = Stopwatch.GetTimestamp();
        var lease = (await new Lease.LeaseClient(follower.Channel).LeaseGrantAsync(
            new LeaseGrantRequest { TTL = TtlSeconds }, cancellationToken: Cancellation)).ID;
        await new KV.KVClient(follower.Channel)
            .PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("leased"), Lease = lease }, cancellationToken: Cancellation);

        foreach (var hours in (int[])[1, -1, 0])
        {
            await FakeClock.Set(jumping, string.Create(CultureInfo.InvariantCulture, $"{hours * 3600:+0;-0;+0}"), Cancellation);
            async Task<TimeSpan> Offset() => await FakeClock.Read(jumping) - await FakeClock.Read(isLeader ? follower : leader);
            await Eventually.Holds(
                "its clock has jumped", async () => Math.Round((await Offset()).TotalHours) == hours, Generous, Cancellation);
            foreach (var server in (Server[])[leader, follower])
            {
                await Put(server, "a", "1");
                Assert.NotNull(await Get(server, "leased"));
                var left = (await new Lease.LeaseClient(server.Channel).LeaseTimeToLiveAsync(
                    new LeaseTimeToLiveRequest { ID = lease }, cancellationToken: Cancellation)).TTL;

                // A new term would have reset the lease to its full TTL.
                Assert.InRange(left, TtlSeconds - (long)Stopwatch.GetElapsedTime(granted).TotalSeconds - 2, TtlSeconds);
            }
        }

        Assert.Equal(1L, await Database.Execute("SELECT term FROM granary.leadership", Cancellation));
        Assert.True(await Database.IsLedBy(leader, Cancellation));
    }
}
