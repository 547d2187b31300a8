using Granary.Upgrade.Fixtures;
using static Granary.Upgrade.Fixtures.FixtureMove;

namespace Granary.Application.Tests.Web;

/// <summary>A move continues from each phase in which a release has left it.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class ReleasedMoveTests : IAsyncDisposable
{
    private readonly FixtureMove _move = new(ShopCluster.Program, TestContext.Current.CancellationToken);

    public static TheoryData<string, string> Named(string name) => ReleasedShop.Named(name);

    public ValueTask DisposeAsync() => _move.DisposeAsync();

    [Theory]
    [MemberData(nameof(Named), Fixture.MoveRehearsed)]
    public async Task A_rehearsal_continues_and_its_store_is_refused_for_the_real_move(string release, string name)
    {
        await Open(new Fixture(release, name), "rehearsal");
        Assert.Equal((Moved: 2, Unread: 1, Cleared: 1), await Counts());

        Assert.Contains("used for a rehearsal", await _move.RefusalOf("in"), StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(Named), Fixture.MoveStarted)]
    public async Task A_started_move_reads_only_the_missing_states_and_can_go_back_with_its_deletions(string release, string name)
    {
        await Open(new Fixture(release, name), "in");
        Assert.Equal((Moved: 2, Unread: 1, Cleared: 0), await Counts());
        await _move.Shop.AwaitTick(RemindedCart);
        Assert.Contains("is not finished", await _move.RefusalOf(""), StringComparison.Ordinal);

        await _move.Start("back");

        Assert.Equal((Moved: 2, Unread: 1, Cleared: 0), await Counts());
    }

    [Theory]
    [MemberData(nameof(Named), Fixture.MoveFinished)]
    public async Task A_finished_move_reads_no_old_state(string release, string name)
    {
        var fixture = new Fixture(release, name);
        await Open(fixture, "in");

        // A release that records its providers also moves the unread states when it finishes.
        var hasMovedAll = fixture.ExpectedContent().Any(static key => key.Contains("/move/record ", StringComparison.Ordinal));
        Assert.Equal((Moved: 2, Unread: hasMovedAll ? 1 : 0, Cleared: 0), await Counts());
        await _move.Shop.AwaitTick(RemindedCart);
    }

    [Theory]
    [MemberData(nameof(Named), Fixture.MovedBack)]
    public async Task A_move_back_is_not_repeated_and_its_store_is_refused_for_another_move(string release, string name)
    {
        await Open(new Fixture(release, name), "back");
        Assert.Equal((Moved: 3, Unread: 1, Cleared: 0), await Counts());
        await _move.Shop.AwaitTick(RemindedCart);

        Assert.Contains("has left this store", await _move.RefusalOf("in"), StringComparison.Ordinal);
    }

    private async Task Open(Fixture fixture, string move)
    {
        fixture.ExtractTo(_move.Shop.Server.Home);
        await _move.Start(move);

        // A start adds the keys that an earlier release did not have.
        Assert.Empty(fixture.ExpectedContent().Except(await _move.Read()));
    }

    private async Task<(long Moved, long Unread, long Cleared)> Counts() =>
        (await _move.Shop.Count(MovedCart), await _move.Shop.Count(UnreadCart), await _move.Shop.Count(ClearedCart));
}
