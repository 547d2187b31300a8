using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Hosting;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>Builds whose selectors have the same IL share their entries only as long as they agree.</summary>
/// <remarks>Each selector stands for a build. The compiler keeps a list of constants outside the IL.</remarks>
public sealed class IndexReleaseTests(BothServers servers) : IAsyncDisposable
{
    private readonly QueueCluster _cluster = new(servers.Of(Product.Granary).Address);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_changed_constant_builds_a_new_index_and_a_rollback_gets_its_own_results_again()
    {
        await _cluster.AddAccountSilo(WithThree);
        await Task.WhenAll(Enumerable.Range(0, 40).Select(i => Save($"a{i}", age: 1)));
        await Task.WhenAll(Save("z3", age: 3), Save("z4", age: 4));

        await _cluster.Redeploy(WithFour);

        await AwaitKeys(_cluster.Hosts[0], "z4");
        await Assert.ThrowsAsync<UniqueIndexException>(() => _cluster.Save("b", new Account { Email = "z4", Age = 1 }));
        await Task.WhenAll(Save("z33", age: 3), Save("z44", age: 4));
        await _cluster.Redeploy(WithThree);
        Assert.Equal(["z3", "z33"], await Find(_cluster.Hosts[0]));
        await _cluster.Redeploy(WithFour);
        Assert.Equal(["z4", "z44"], await Find(_cluster.Hosts[0]));
        Assert.Equal(1, _cluster.Log.CountOf("Building the index 'open' of Account again"));
    }

    [Theory]
    [InlineData(3)]
    [InlineData(4, Traits = [Tier.Name, Tier.Native])]
    public async Task Builds_that_run_side_by_side_part_at_the_first_write_on_which_they_disagree(int age)
    {
        var three = await _cluster.AddAccountSilo(WithThree);
        await Save("z1", age: 1);
        var four = await _cluster.AddAccountSilo(WithFour);
        await AwaitChecks(2);

        await Save("z2", age, three);

        await AwaitKeys(four, age == 4 ? ["z1", "z2"] : ["z1"]);
        Assert.Equal(age == 3 ? ["z1", "z2"] : ["z1"], await Find(three));
        await Task.WhenAll(Save("z3", age: 3, four), Save("z4", age: 4, three));
        Assert.Equal(age == 3 ? ["z1", "z2", "z3"] : ["z1", "z3"], await Find(three));
        Assert.Equal(age == 4 ? ["z1", "z2", "z4"] : ["z1", "z4"], await Find(four));
        Assert.Equal(1, _cluster.Log.CountOf("Building the index 'open' of Account again"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_rollback_checks_what_the_other_build_has_written_after_its_own_check()
    {
        await _cluster.AddAccountSilo(WithThree);
        await Save("z1", age: 1);
        await _cluster.Redeploy(WithFour);
        await AwaitChecks(2);
        await Task.WhenAll(Save("z3", age: 3), Save("z4", age: 4));

        await _cluster.Redeploy(WithThree);

        await AwaitKeys(_cluster.Hosts[0], "z1", "z3");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_write_that_is_under_way_when_its_build_leaves_goes_to_the_new_entries()
    {
        var three = await _cluster.AddAccountSilo(WithThree);
        await Save("z1", age: 1);
        var four = await _cluster.AddAccountSilo(WithFour);
        await AwaitChecks(2);
        using var hold = new HeldWrites(four, "/user/z5/");
        var late = Save("z5", age: 4, four);
        await hold.Reached;
        await Save("z4", age: 4, three);
        await _cluster.Await("the build leaves", () => _cluster.Log.CountOf("Building the index 'open' of Account again") > 0);
        Assert.Equal(["z1"], await Find(three));

        hold.Dispose();

        await late;
        Assert.Equal(["z1", "z4", "z5"], await Find(four));
        Assert.Equal(["z1"], await Find(three));
    }

    [Fact]
    public async Task A_build_that_changes_nothing_responds_during_its_only_check_and_rewrites_no_entry()
    {
        await _cluster.AddAccountSilo(WithThree);
        await Task.WhenAll(Save("z1", age: 1), Save("z4", age: 4));
        await _cluster.Stop(_cluster.Hosts[0]);
        HeldWrites? hold = null;
        var host = await _cluster.AddAccountSilo(silo =>
        {
            WithThreeAgain(silo);
            hold = new HeldWrites(silo, "!locks");
        });
        await hold!.Reached;

        Assert.Equal(["z1"], await Find(host));
        await Save("z2", age: 2);
        await Assert.ThrowsAsync<UniqueIndexException>(() => _cluster.Save("b", new Account { Email = "z1", Age = 1 }));

        var entries = await Entries();
        hold.Dispose();
        await AwaitChecks(2);
        Assert.Equal(entries, await Entries());

        // The next start of this build then has nothing to check.
        await _cluster.Stop(host);
        var checks = await Stored("/builds/", "\"Revision\"");
        var record = Assert.Single(await Stored("/!records/", ""));
        Assert.Contains(checks, check => RevisionOf(check) == RevisionOf(record));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_deleted_entry_is_written_again(bool isStopped)
    {
        await _cluster.AddAccountSilo(WithThree);
        await Task.WhenAll(Enumerable.Range(0, 40).Select(i => Save($"a{i}", age: 1)));
        await Save("z1", age: 1);
        var entry = Assert.Single(await Stored("/entries/sz1!", "")).Key;
        if (isStopped)
        {
            await _cluster.Stop(_cluster.Hosts[0]);
        }

        await _cluster.Store.DeleteAsync(entry, cancellationToken: Cancellation);

        if (isStopped)
        {
            Assert.Equal(["z1"], await Find(await _cluster.AddAccountSilo(WithThree)));
        }

        await _cluster.AwaitKeys($"{entry}", 1);
        await Assert.ThrowsAsync<UniqueIndexException>(() => _cluster.Save("b", new Account { Email = "z1", Age = 1 }));
        Assert.Single(await Stored("/!records/", ""));
    }

    private static void WithThree(ISiloBuilder silo) =>
        silo.AddGranaryIndex<Account>("open", static one => new[] { 1, 2, 3 }.Contains(one.Age) ? one.Email : null, unique: true);

    private static void WithThreeAgain(ISiloBuilder silo) =>
        silo.AddGranaryIndex<Account>("open", static one => new[] { 1, 2, 3 }.Contains(one.Age) ? one.Email : null, unique: true);

    private static void WithFour(ISiloBuilder silo) =>
        silo.AddGranaryIndex<Account>("open", static one => new[] { 1, 2, 4 }.Contains(one.Age) ? one.Email : null, unique: true);

    // Without the states, only the entries decide.
    private static Task<string[]> Find(IHost host) =>
        host.Services.GetRequiredService<GrainStates>().FindByPrefix<Account>("open", "z").WithoutStates().Keys();

    private static Task AwaitKeys(IHost host, params string[] keys) =>
        Eventually.Holds($"it finds {string.Join(' ', keys)}", async () => (await Find(host)).SequenceEqual(keys), Generous, Cancellation);

    private static long RevisionOf(KeyValue record) => Indexes.IndexRecord.Of(record).Revision;

    private Task Save(string key, int age, IHost? at = null) => _cluster.Save(key, new Account { Email = key, Age = age }, at);

    private Task AwaitChecks(int count) => Eventually.Holds(
        $"{count} builds have checked the index",
        async () => (await Stored("/builds/", "\"Revision\"")).Count(static check => RevisionOf(check) > 0) == count,
        Generous,
        Cancellation);

    private async Task<string[]> Entries() => [.. (await Stored("/entries/", "")).Select(static one => $"{one.Key} {one.ModRevision}")];

    private async Task<List<KeyValue>> Stored(string inKey, string inValue) => await _cluster.Store
        .EnumerateAsync(KeyRange.Prefix(_cluster.IndexPrefix))
        .Where(one => $"{one.Key}".Contains(inKey, StringComparison.Ordinal) && $"{one.Value}".Contains(inValue, StringComparison.Ordinal))
        .ToListAsync(Cancellation);
}
