using Granary.Grains.Leases;
using Granary.Grains.Tests.Cluster;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.TestSupport;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Grains.Tests.Leases;

/// <summary>Leases that a follower grants expire by the leader's clock.</summary>
public sealed class LeaseGrainTests
{
    private const long Id = 7;
    private const int TtlSeconds = 10;

    private readonly FakeTimeProvider _time = new(DateTimeOffset.UtcNow);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task An_expired_lease_deletes_its_keys_and_no_others()
    {
        await using var silos = await TwoSilos.Start(_time);
        await Grain(silos).Grant(new LeaseGrantRequest { ID = Id, TTL = TtlSeconds }, Caller.Server, Cancellation);
        await silos.Put("attached 1", Id, Cancellation);
        await silos.Put("attached 2", Id, Cancellation);
        var before = await silos.Put("other", Cancellation);

        Assert.Equal(1, await Advance(silos, TtlSeconds - 1));
        Assert.Equal(["attached 1", "attached 2", "other"], await silos.Keys());

        await Advance(silos, 1);
        await WaitForDeletion(silos);
        Assert.Equal(["other"], await silos.Keys());
        Assert.Equal(before.Header.Revision + 1, (await TimeToLive(silos)).Header.Revision);
    }

    [Fact]
    public async Task A_keep_alive_restarts_the_ttl()
    {
        await using var silos = await TwoSilos.Start(_time);
        await Grain(silos).Grant(new LeaseGrantRequest { ID = Id, TTL = TtlSeconds }, Caller.Server, Cancellation);
        await silos.Put("attached", Id, Cancellation);
        await Advance(silos, TtlSeconds - 1);

        await Grain(silos).KeepAlive([Id], Caller.Server, Cancellation);

        Assert.Equal(1, await Advance(silos, TtlSeconds - 1));
        Assert.Equal(["attached"], await silos.Keys());
    }

    private static ILeaseGrain Grain(TwoSilos silos) =>
        silos.Grains.GetGrain<ILeaseGrain>(LeaseGrainKey.Of(TwoSilos.Term, LeaseGrainKey.SlotOf(Id)));

    private static async Task<LeaseTimeToLiveResponse> TimeToLive(TwoSilos silos) =>
        await Grain(silos).TimeToLive(new LeaseTimeToLiveRequest { ID = Id }, Caller.Server, Cancellation);

    /// <summary>Advances the clock and returns the remaining TTL. The grain reads the clock after each step, or it would count a pause.</summary>
    private async Task<long> Advance(TwoSilos silos, int seconds)
    {
        var remaining = 0L;
        for (var step = 0; step < 2 * seconds; step++)
        {
            _time.Advance(TimeSpan.FromSeconds(0.5));
            await Grain(silos).Leases(Caller.Server, Cancellation);
            remaining = (await TimeToLive(silos)).TTL;
        }

        return remaining;
    }

    // The clock keeps running, because the grain may have started its timer only after the last step.
    private Task WaitForDeletion(TwoSilos silos) => Eventually.Holds(
        "the follower has deleted the attached keys",
        async () =>
        {
            _time.Advance(TimeSpan.FromMilliseconds(10));
            return (await TimeToLive(silos)).TTL == -1 && !(await silos.Keys()).Contains("attached 1");
        },
        TwoSilos.Timeout,
        Cancellation);
}
