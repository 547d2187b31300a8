using Granary.Client;
using Granary.Protos.Admin;
using Granary.TestSupport;

namespace Granary.Streams.Tests.Processes;

/// <summary>What an operator sees and does on real servers whose subscribers fail.</summary>
public sealed class OperatorTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Etcd)]
    public async Task A_plain_member_lists_and_skips_for_the_member_that_delivers_and_audits_it()
    {
        await using var group = new RaftGroup(Product.Granary);
        var (plain, embedded) = (group.Prepare(2)[0], group.Servers[1]);
        var audit = Path.Combine(plain.Home, "audit.log");
        plain.Flags.Add($"--audit-log={audit}");
        embedded.Program = EntryPoint.Program;
        await group.StartAll(Cancellation);
        await using var store = new GranaryClient(plain.Address);
        await store.PutAsync("failing", "", cancellationToken: Cancellation);
        var poison = (await store.PutAsync("events/[b] \e/1", "", cancellationToken: Cancellation)).Revision;
        var next = (await store.PutAsync("events/[b] \e/2", "", cancellationToken: Cancellation)).Revision;
        const string Subscriber = @"journal/[b] \x1b";

        await FailsAt(plain, poison);
        var list = await Streams();
        Assert.Contains($"{Subscriber} at revision {poison}: InvalidOperationException: The test", list.Output, StringComparison.Ordinal);
        Assert.Matches($"journal/\\* .* prefix \"events/\" .* {embedded.MemberName}", list.Output);
        Assert.Equal(1, (await Streams("skip", Subscriber, $"{next}")).ExitCode);
        Assert.Contains("after 'skip'", (await Streams("--json", "skip", Subscriber, $"{poison}")).All, StringComparison.Ordinal);
        Assert.Equal(0, (await Streams("skip", Subscriber, $"{poison}")).ExitCode);

        await FailsAt(plain, next);
        await Recorder.Until("the skip is audited", () => File.ReadAllLines(audit).Any(line =>
            line.Contains("SubscriptionSkip", StringComparison.Ordinal)
                && line.Contains($"\"revision\":{poison}", StringComparison.Ordinal)));
        var metrics = await PlainHttp.Get($"{embedded.Address}/metrics", Cancellation);
        foreach (var name in (string[])["failing", "failures_total", "skipped_total", "lag_revisions", "lag_seconds"])
        {
            Assert.Matches($$"""granary_subscription_{{name}}\{grain_type="journal"\} [0.]*[1-9]""", metrics);
        }

        Assert.Contains("granary_subscription_gaps_total{grain_type=\"journal\"} 0", metrics, StringComparison.Ordinal);
        foreach (var command in (string[])["user add root:r", "user grant-role root root", "user add ann:a", "auth enable"])
        {
            await Tool.Etcdctl(plain, Cancellation, command.Split(' '));
        }

        Assert.Contains("permission denied", (await Streams("--user=ann:a")).Error, StringComparison.Ordinal);
        Assert.Contains(
            "permission denied", (await Streams("skip", Subscriber, $"{next}", "--user=ann:a")).Error, StringComparison.Ordinal);

        Task<Tool> Streams(params string[] words) => Tool.Granary(Cancellation, ["streams", .. words, $"--endpoints={plain.Endpoint}"]);
    }

    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_killed_member_is_missing_until_it_returns_and_so_is_a_paused_one(ClusterEngine engine)
    {
        await using var group = await MemberGroup.Start(EntryPoint.Program, engine, size: 3, Cancellation);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var follower = group.Servers.First(member => member != leader);
        var other = group.Servers.Last(member => member != leader);
        await NoneIsMissing();

        await follower.Kill(Cancellation);
        Assert.Equal([follower.MemberName], (await List(leader)).MissingMembers);
        await follower.StartAgain(Cancellation);
        await NoneIsMissing();

        Signals.Send(other.ProcessId, Signals.StandStill);
        Assert.Equal([other.MemberName], (await List(leader)).MissingMembers);

        Task NoneIsMissing() =>
            Eventually.Holds("no member is missing", async () => (await List(leader)).MissingMembers.Count == 0, Generous, Cancellation);
    }

    private static async Task<SubscriptionListResponse> List(TestSupport.Server server) =>
        await new StreamAdmin.StreamAdminClient(server.Channel).SubscriptionListAsync(new(), cancellationToken: Cancellation);

    private static Task FailsAt(TestSupport.Server server, long revision) => Eventually.Holds(
        $"a failure at {revision}",
        async () => (await List(server)).Subscriptions is [{ Failures: > 1 } first, ..] && first.Revision == revision,
        Generous,
        Cancellation);
}
