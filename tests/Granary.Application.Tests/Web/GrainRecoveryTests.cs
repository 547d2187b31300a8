using Granary.Client;
using Granary.Orleans;
using Microsoft.AspNetCore.Builder;

namespace Granary.Application.Tests.Web;

/// <summary><c>granary backup recover</c> on the states of a running application. It ties the command's keys to the provider's.</summary>
public sealed class GrainRecoveryTests : BackedUpTest
{
    private const string Storage = "orleans/default/storage/";
    private const string Chunks = $"{Storage}Default/pieces/";
    private const string OddKey = "a/pieces/ü\n%41/state";
    private const int Small = 10;
    private const int Large = 5000;

    [Theory]
    [InlineData(Large, 2 * Large)]
    public Task A_grain_serves_its_earlier_state_and_other_grains_stay_active(int then, int now) => RecoverOneGrain(then, now);

    [Theory]
    [InlineData(Small, Small)]
    [InlineData(Small, Large)]
    [InlineData(Large, Small)]
    [Trait(Tier.Name, Tier.Full)]
    public Task A_state_may_have_gained_or_lost_its_chunks(int then, int now) => RecoverOneGrain(then, now);

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task All_states_of_a_service_go_back_with_their_chunks()
    {
        var app = await StartWithSmallChunks();
        await Note(app, "changed").Write(new string('a', Large));
        await Note(app, "damaged").Write(new string('b', Large));
        var (revision, chunks) = (await RevisionOf(app), await KeysUnder(app, Chunks));
        await StoreOf(app).DeleteAsync(KeyRange.Prefix(Chunks), cancellationToken: Cancellation);
        await Note(app, "changed").Write(new string('c', Large));
        await Note(app, "new").Write(new string('d', Large));

        Assert.Contains("updated: 1, deleted: 0", await Recover(app, Storage, revision, "--missing-only"), StringComparison.Ordinal);
        Assert.Equal(new string('c', Large), await Note(app, "changed").Read());
        Assert.Contains("updated: 1, deleted: 1", await Recover(app, Storage, revision), StringComparison.Ordinal);

        await AwaitText(Note(app, "changed"), new string('a', Large));
        await AwaitText(Note(app, "new"), "");
        Assert.Equal(chunks, await KeysUnder(app, Chunks));
        Assert.Contains("There is nothing to change", await Recover(app, Storage, revision), StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_silo_that_has_missed_a_notice_deactivates_all_its_grains()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation);
        await using var store = new GranaryClient(server.Address);
        await using var proxy = TcpProxy.To(server);
        var app = await Start($"ConnectionStrings:granary=http://127.0.0.1:{proxy.Port}");
        await Note(app, "first").Activation();
        await store.PutAsync($"{Storage}!recovered", "note%2Ffirst", cancellationToken: Cancellation);
        await Eventually.Holds("it watches", () => Task.FromResult(Log.CountOf("Deactivating note/first") == 1), Generous, Cancellation);
        var activation = await Note(app, "missed").Activation();

        proxy.Set(TcpProxy.Wire.Cut);
        await store.PutAsync($"{Storage}!recovered", "note%2Fmissed", cancellationToken: Cancellation);
        await store.PutAsync($"{Storage}!recovered", "note%2Fother", cancellationToken: Cancellation);
        var later = await store.PutAsync("later", "", cancellationToken: Cancellation);
        await store.CompactAsync(later.Revision, cancellationToken: Cancellation);
        proxy.Set(TcpProxy.Wire.Whole);

        await Eventually.Holds("it is replaced", async () => await Note(app, "missed").Activation() != activation, Extended, Cancellation);
        await Stop(app);
    }

    private static INoteGrain Note(WebApplication app, string key) => GrainsOf(app).GetGrain<INoteGrain>(key);

    private static Task AwaitText(INoteGrain note, string text) =>
        Eventually.Holds("the grain serves the earlier state", async () => await note.Read() == text, Generous, Cancellation);

    private static async Task<string[]> KeysUnder(WebApplication app, string prefix)
    {
        var found = await StoreOf(app).RangeAsync(KeyRange.Prefix(prefix), cancellationToken: Cancellation);
        return [.. found.KeyValues.Select(static one => $"{one.Key}")];
    }

    private async Task RecoverOneGrain(int then, int now)
    {
        var app = await StartWithSmallChunks();
        await Note(app, OddKey).Write(new string('a', then));
        var (revision, chunks) = (await RevisionOf(app), await KeysUnder(app, Chunks));
        await Note(app, OddKey).Write(new string('b', now));
        await Note(app, "other").Write("newer");
        var activation = await Note(app, "other").Activation();

        await Recover(app, $"{Storage}Default/state/note/{OddKey}/state", revision);

        await AwaitText(Note(app, OddKey), new string('a', then));
        Assert.Equal(then == Large, chunks.Length > 1);
        Assert.Equal(chunks, await KeysUnder(app, Chunks));
        Assert.Equal(activation, await Note(app, "other").Activation());
        await Note(app, OddKey).Write("writable");
    }

    private Task<WebApplication> StartWithSmallChunks() =>
        Start(static silo => silo.AddGranaryGrainStorageAsDefault(static storage => storage.PieceBytes = 1000).UseGranary(), WithBackup);

    private async Task<string> Recover(WebApplication app, string prefix, long revision, params string[] options)
    {
        await AwaitBackup(app);
        string[] command = ["backup", "recover", BackupDirectory, $"--prefix={prefix}", $"--to-revision={revision}", "--yes"];
        var recovery = await Tool.Granary(Cancellation, [.. command, $"--endpoints={StoreUrl}", $"--work-dir={ContentRoot}", .. options]);
        Assert.True(recovery.ExitCode == 0, recovery.All);
        return recovery.All;
    }
}
