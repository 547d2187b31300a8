using Google.Protobuf;
using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>Through builds and deployments, a query is either complete or refused.</summary>
public sealed class IndexBuildTests(BothServers servers) : IAsyncDisposable
{
    private readonly QueueCluster _cluster = new(servers.Of(Product.Granary).Address);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_build_reports_its_progress_and_resumes_after_a_restart()
    {
        await _cluster.AddAccountSilo();
        await Store(2500, "account");
        var puts = 0;
        await _cluster.Redeploy(silo => AddAge(silo, request =>
        {
            var isLate = FaultyCalls.HasKey(request, "/entries/") && FaultyCalls.HasKey(request, "/user/2400/");
            return isLate ? WriteFault.LostRequest : WriteFault.None;
        }));
        await AwaitStatus("age", "2000 states");
        var refused = await Assert.ThrowsAsync<IndexNotReadyException>(() => _cluster.States().Find<Account>("age", 1).Keys());
        Assert.Contains("being built: 2000 states so far", refused.Message, StringComparison.Ordinal);

        await _cluster.Redeploy(silo => AddAge(silo, request =>
        {
            puts += FaultyCalls.HasKey(request, "/entries/") && FaultyCalls.HasKey(request, "/user/0001/") ? 1 : 0;
            return WriteFault.None;
        }));

        await _cluster.AwaitIndex("age");
        Assert.Equal(2500, await _cluster.States().FindInRange<Account>("age").CountAsync(Cancellation));
        Assert.Equal(0, puts);
    }

    [Fact]
    public async Task A_build_includes_states_that_no_grain_class_declares()
    {
        await _cluster.AddAccountSilo();
        await Store(3, "by-hand");
        await Storage().WriteStateAsync("by-hand", GrainId.Create("other", "a"), new GrainState<string[]>(["no account"]), Cancellation);

        await _cluster.Redeploy(AccountCluster.AddIndexes);

        await _cluster.AwaitIndex("age");
        Assert.Equal(["0000", "0001", "0002"], await _cluster.States().FindInRange<Account>("age").Keys());
    }

    [Fact]
    public async Task Queries_and_claims_see_the_writes_of_a_silo_without_the_index()
    {
        await _cluster.AddAccountSilo(AccountCluster.AddIndexes);
        await _cluster.AwaitIndex("email");

        var without = await _cluster.AddAccountSilo();
        await _cluster.Save("a", new Account { Email = "a" }, without);

        await Assert.ThrowsAsync<UniqueIndexException>(() => _cluster.Save("b", new Account { Email = "a" }, _cluster.Hosts[0]));
        Assert.Equal(["a"], await _cluster.States().Find<Account>("email", "a").Keys());
    }

    [Fact]
    public async Task After_a_rollback_that_left_no_row_the_index_follows_its_changes_and_frees_its_values()
    {
        await _cluster.AddAccountSilo(AccountCluster.AddIndexes);
        await Task.WhenAll(((string[])["changed", "cleared", "kept"]).Select(key => _cluster.Save(key, new Account { Email = key })));
        await _cluster.AwaitIndex("email");
        await _cluster.Redeploy();
        await _cluster.Save("changed", new Account { Email = "new" });
        await _cluster.In("cleared", static grain => grain.State.ClearStateAsync());
        await _cluster.Stop(_cluster.Hosts[0]);
        await _cluster.Store.DeleteAsync(KeyRange.Prefix(_cluster.IndexPrefix.Replace("indexes", "membership")), null, Cancellation);

        await _cluster.AddAccountSilo(AccountCluster.AddIndexes);

        await _cluster.AwaitIndex("email");
        await _cluster.Save("next", new Account { Email = "changed" });
        Assert.Equal(["next", "kept", "changed"], await _cluster.States().FindByPrefix<Account>("email", "").Keys());
    }

    [Fact]
    public async Task A_silo_that_joins_with_the_same_declaration_keeps_the_index_complete()
    {
        await _cluster.AddAccountSilo(AccountCluster.AddIndexes);
        await _cluster.AwaitIndex("age");

        // It cannot build, because it gets no lock.
        var second = await _cluster.AddAccountSilo(silo =>
        {
            AccountCluster.AddIndexes(silo);
            OnWrite(silo, static request => FaultyCalls.HasKey(request, "!locks") ? WriteFault.LostRequest : WriteFault.None);
        });
        await _cluster.Save("a", new Account { Age = 1 }, second);

        Assert.True((await Status("age")).IsComplete);
        Assert.Equal(["a"], await second.Services.GetRequiredService<GrainStates>().Find<Account>("age", 1).Keys());
    }

    [Fact]
    public async Task A_build_reports_duplicates_and_a_query_finds_both()
    {
        await _cluster.AddAccountSilo();
        await Task.WhenAll(((string[])["a", "b"]).Select(key => _cluster.Save(key, new Account { Email = "same" })));

        await _cluster.Redeploy(AccountCluster.AddIndexes);

        await _cluster.AwaitIndex("email");
        Assert.Equal(["same"], (await Status("email")).Duplicates);
        Assert.InRange(_cluster.Log.CountOf("have the same value in the unique index 'email' of Account"), 1, 2);
        Assert.Equal(["a", "b"], await _cluster.States().Find<Account>("email", "same").Keys());
        await _cluster.Save("a", new Account { Email = "same", Age = 1 });
    }

    [Fact]
    public async Task A_duplicate_is_in_no_log_and_leaves_the_index_with_its_last_state()
    {
        const string Address = "zq9.forget.me@private.example";
        await _cluster.AddAccountSilo();
        await Task.WhenAll(((string[])["a", "b"]).Select(key => _cluster.Save(key, new Account { Email = Address })));
        await _cluster.Redeploy(AccountCluster.AddIndexes);
        await _cluster.AwaitIndex("email");
        Assert.Equal([Address], (await Status("email")).Duplicates);

        var refused = await Assert.ThrowsAsync<UniqueIndexException>(() => _cluster.Save("c", new Account { Email = Address }));
        var tooLong = await Assert.ThrowsAnyAsync<Exception>(() => _cluster.Save("d", new Account { Email = Address.PadRight(2000) }));
        await Task.WhenAll(((string[])["a", "b"]).Select(key => _cluster.In(key, static grain => grain.State.ClearStateAsync())));

        Assert.Equal(Address, refused.Value);
        Assert.DoesNotContain("zq9", $"{refused} {tooLong}", StringComparison.Ordinal);
        Assert.Equal(0, _cluster.Log.CountOf("zq9"));
        Assert.Empty((await Status("email")).Duplicates);
        var stored = await _cluster.Store.RangeAsync(KeyRange.Prefix(_cluster.IndexPrefix), cancellationToken: Cancellation);
        Assert.DoesNotContain(stored.KeyValues, one => $"{one.Key}{one.Value}".Contains("zq9", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_state_that_the_index_cannot_take_stops_the_build_until_it_changes()
    {
        await _cluster.AddAccountSilo();
        await _cluster.Save("a", new Account { Email = new string('e', 2000) });
        await _cluster.Redeploy(AccountCluster.AddIndexes);

        await AwaitStatus("email", "Change or clear the state of user/a");
        await Assert.ThrowsAsync<IndexNotReadyException>(() => _cluster.States().FindByPrefix<Account>("email", "e").Keys());

        await _cluster.Save("a", new Account { Email = "e" });
        await _cluster.AwaitIndex("email");
    }

    [Fact]
    public async Task A_changed_index_replaces_the_old_one_after_a_while_and_a_removed_one_can_be_dropped()
    {
        await _cluster.AddAccountSilo(static silo => silo.AddGranaryIndex<Account>("age", static account => account.Age));
        await _cluster.Save("a", new Account { Age = 1 });
        await _cluster.AwaitIndex("age");

        await _cluster.Redeploy(static silo => silo.AddGranaryIndex<Account>("age", static account => account.Age * 12));

        await _cluster.AwaitIndex("age");
        Assert.Equal(["a"], await _cluster.States().Find<Account>("age", 12).Keys());
        Assert.Equal(2, await CountFolders());
        await _cluster.Stop(_cluster.Hosts[0]);
        var stored = await _cluster.Store.RangeAsync(KeyRange.Prefix($"{_cluster.IndexPrefix}Granary"), cancellationToken: Cancellation);
        foreach (var record in stored.KeyValues)
        {
            var aged = $"{record.Value}".Replace($"At\":\"{DateTime.UtcNow.Year}", "At\":\"2020", StringComparison.Ordinal);
            await _cluster.Store.PutAsync(record.Key, aged, cancellationToken: Cancellation);
        }

        await _cluster.AddAccountSilo(static silo => silo.AddGranaryIndex<Account>("age", static account => account.Age * 12));
        await Eventually.Holds("only one is left", async () => await CountFolders() == 1, Generous, Cancellation);
        Assert.Equal(["a"], await _cluster.States().Find<Account>("age", 12).Keys());
        await _cluster.Redeploy();
        await _cluster.States().DropIndexAsync<Account>("age", Cancellation);
        Assert.Equal(0, await _cluster.CountKeys($"{_cluster.IndexPrefix}Granary"));

        // A record's key and the keys of its folder have the ID in different places.
        ValueTask<int> CountFolders() => _cluster.Store.EnumerateAsync(KeyRange.Prefix($"{_cluster.IndexPrefix}Granary"))
            .Select(static one => $"{one.Key}".Replace("!records/", "", StringComparison.Ordinal).Split('/')[5])
            .Distinct()
            .CountAsync(Cancellation);
    }

    [Fact]
    public async Task An_index_that_is_dropped_while_it_is_declared_is_built_again()
    {
        await _cluster.AddAccountSilo(AccountCluster.AddIndexes);
        await _cluster.Save("a", new Account { Age = 1 });
        await _cluster.AwaitIndex("age");

        await _cluster.States().DropIndexAsync<Account>("age", Cancellation);

        await _cluster.AwaitIndex("age");
        Assert.Equal(["a"], await _cluster.States().Find<Account>("age", 1).Keys());
    }

    [Fact]
    public async Task A_state_that_is_recovered_from_a_backup_is_found_again()
    {
        await _cluster.AddAccountSilo(AccountCluster.AddIndexes);
        await _cluster.Save("a", new Account { Age = 1 });
        var states = _cluster.IndexPrefix.Replace("indexes", "storage");
        var past = (await _cluster.Store.GetAsync($"{states}Default/account/user/a/state", Cancellation))!;
        await _cluster.AwaitIndex("age");
        await _cluster.Save("a", new Account { Age = 2 });

        await _cluster.Store.Txn().Then(Op.Put(past.Key, past.Value), Op.Put($"{states}!recovered", "")).CommitAsync(Cancellation);

        await _cluster.AwaitIndex("age");
        Assert.Equal(["a"], await _cluster.States().Find<Account>("age", 1).Keys());
        Assert.Empty(await _cluster.States().Find<Account>("age", 2).Keys());
    }

    [Theory]
    [InlineData(50)]
    [InlineData(200)]
    public async Task A_build_names_a_state_with_more_values_than_a_write_may_have(int tags)
    {
        await _cluster.AddAccountSilo();
        await _cluster.Save("a", new Account { Tags = [.. Enumerable.Range(0, tags).Select(static i => $"{i}")] });
        await _cluster.Redeploy(AccountCluster.AddIndexes);
        await AwaitStatus("tag", "Change or clear the state of user/a");

        await _cluster.In("a", static grain => grain.State.ClearStateAsync());

        await _cluster.AwaitIndex("tag");
        Assert.Empty(await _cluster.States().FindByPrefix<Account>("tag", "").Keys());
    }

    [Fact]
    public async Task Queries_and_unique_values_are_refused_until_a_move_has_finished_and_then_have_the_moved_states()
    {
        await using var old = await Server.Start(Product.Granary, Cancellation);
        await using var oldStore = new GranaryClient(old.Address);
        await _cluster.AddSilo(silo => silo.Services.AddSingleton<IGranaryClient>(oldStore));
        await Task.WhenAll(((string[])["a", "b"]).Select(key => _cluster.Save(key, new Account { Email = "same" })));
        await _cluster.Save("d", new Account { Email = "unmoved" });
        await _cluster.Redeploy(silo =>
        {
            AccountCluster.AddIndexes(silo);
            silo.MoveToGranary(move => move.OldStore = old.Address);
        });
        await _cluster.In("a", static _ => Task.CompletedTask);
        await AwaitStatus("email", "FinishAsync, which takes about 1 s for 3 states");
        await Assert.ThrowsAsync<IndexNotReadyException>(() => _cluster.Save("c", new Account { Email = "unmoved" }));
        await Assert.ThrowsAsync<IndexNotReadyException>(() => _cluster.States().List<Account>(typeof(UserGrain)).Keys());

        await _cluster.Services.GetRequiredService<GranaryMove>().FinishAsync(Cancellation);

        await _cluster.AwaitIndex("email");
        Assert.Equal(["a", "b"], await _cluster.States().Find<Account>("email", "same").Keys());
        await AwaitStatus("email", "several states have the same value");
        await Assert.ThrowsAsync<UniqueIndexException>(() => _cluster.Save("c", new Account { Email = "unmoved" }));
        await _cluster.Stop(_cluster.Hosts[0]);
    }

    private static void AddAge(ISiloBuilder silo, Func<IMessage, WriteFault> decide) =>
        OnWrite(silo.AddGranaryIndex<Account>("age", static account => account.Age), decide);

    internal static void OnWrite(ISiloBuilder silo, Func<IMessage, WriteFault> decide) =>
        FaultyCalls.Of(silo).OnWrite = request => Task.FromResult(decide(request));

    private Task<IndexStatus> Status(string index) => _cluster.States().GetIndexStatusAsync<Account>(index, Cancellation);

    private Task AwaitStatus(string index, string text) => Eventually.Holds(
        text, async () => (await Status(index)).Description.Contains(text, StringComparison.Ordinal), Generous, Cancellation);

    private IGrainStorage Storage() => _cluster.Services.GetRequiredKeyedService<IGrainStorage>("Default");

    private Task Store(int count, string stateName) => Task.WhenAll(Enumerable.Range(0, count).Select(i =>
        Storage().WriteStateAsync(stateName, GrainId.Create("user", $"{i:0000}"), new GrainState<Account>(new Account { Age = i }))));
}
