using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>Lists of states, and queries of an index that is complete.</summary>
public abstract class QueryTests(BothServers servers, Product product) : IAsyncLifetime
{
    private readonly QueueCluster _cluster = new(servers.Of(product).Address);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private GrainStates States => _cluster.States();

    public async ValueTask InitializeAsync()
    {
        await _cluster.AddAccountSilo(AccountCluster.AddIndexes);
        await Task.WhenAll(_cluster.AwaitIndex("email"), _cluster.AwaitIndex("age"), _cluster.AwaitIndex("tag"));
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    [Fact]
    public async Task A_query_sees_a_foreign_write_and_needs_no_write_of_its_own()
    {
        await _cluster.Save("a", new Account { Age = 1 });
        _cluster.Hosts[0].Calls().OnWrite =
            static request => Task.FromResult(FaultyCalls.HasKey(request, "/membership/") ? WriteFault.None : WriteFault.LostRequest);

        await _cluster.Edit("b", new Account { Age = 1 });
        await _cluster.Store.PutAsync($"{_cluster.Prefix}unrelated", "", cancellationToken: Cancellation);

        Assert.Equal(["a", "b"], await States.Find<Account>("age", 1).Keys());
        _cluster.Hosts[0].Calls().OnWrite = static _ => Task.FromResult(WriteFault.None);
    }

    [Fact]
    public async Task A_query_sees_a_foreign_write_without_progress_requests_too()
    {
        await _cluster.Redeploy(static silo =>
        {
            AccountCluster.AddIndexes(silo);
            FaultyCalls.Of(silo).HasProgress = false;
        });

        await _cluster.Edit("b", new Account { Age = 1 });
        await _cluster.Store.PutAsync($"{_cluster.Prefix}unrelated", "", cancellationToken: Cancellation);

        Assert.Equal(["b"], await States.Find<Account>("age", 1).Keys());
    }

    [Fact]
    public async Task A_list_has_the_grains_with_that_state_and_prefix_and_activates_none()
    {
        var large = new string('n', 3 * AccountCluster.ChunkBytes);
        await Task.WhenAll(((string[])["a", "a/b", "a/state", "b"]).Select(key => _cluster.Save(key, new Account { Notes = key })));
        await _cluster.Save("a/large", new Account { Notes = large });
        await _cluster.In("a/visitor", static grain => grain.Visits.WriteStateAsync());
        await _cluster.Redeploy();

        var found = await States.List<Account>(typeof(UserGrain), "a/").ToListAsync(Cancellation);

        Assert.Equal(["a/b", large, "a/state"], found.Select(static one => one.State!.Notes));
        Assert.Equal(5, await States.List<Account>(typeof(UserGrain)).CountAsync(Cancellation));
        Assert.Equal(1, await States.List<int>(typeof(UserGrain)).CountAsync(Cancellation));
        var management = _cluster.Services.GetRequiredService<IGrainFactory>().GetGrain<IManagementGrain>(0);
        Assert.Empty(await management.GetActiveGrains(found[0].GrainId.Type, Cancellation));
    }

    [Fact]
    public async Task The_count_of_a_list_is_its_length_for_any_prefix()
    {
        string[] keys = ["a", "a/b", "a/state", "a/state/c", "ab", "state"];
        await Task.WhenAll(keys.Select(key => _cluster.Save(key, new Account())));

        foreach (var prefix in (string[])["", "a", "a/", "a/s", "a/b", "a/b/", "a/state", "a/state/", "a/states", "s", "z"])
        {
            var expected = keys.Count(key => key.StartsWith(prefix, StringComparison.Ordinal));
            Assert.Equal((prefix, expected), (prefix, await States.List<Account>(typeof(UserGrain), prefix).CountAsync(Cancellation)));
        }
    }

    [Fact]
    public async Task Queries_by_equality_prefix_and_range_follow_each_write()
    {
        await _cluster.Save("a", new Account { Email = "zoe/\0", Age = 9, Tags = ["x", "y", "x"] });
        await _cluster.Save("b", new Account { Email = "zoe", Age = 10, Tags = ["y"] });
        await _cluster.Save("c", new Account { Email = "", Age = -3 });
        await _cluster.Save("d", new Account { Age = 100 });

        Assert.Equal(["b"], await States.Find<Account>("email", "zoe").Keys());
        Assert.Equal(["c"], await States.Find<Account>("email", "").Keys());
        Assert.Equal(["b", "a"], await States.FindByPrefix<Account>("email", "z").Keys());
        Assert.Equal(["a", "b"], await States.Find<Account>("tag", "y").Keys());
        Assert.Equal(["c", "a", "b"], await States.FindInRange<Account>("age", before: 100L).Keys());
        Assert.Equal(["b", "d"], await States.FindInRange<Account>("age", from: 9.5).Keys());
        Assert.Empty(await States.FindInRange<Account>("age", from: 50, before: 5).Keys());

        await _cluster.Save("a", new Account { Age = 200, Tags = ["x"] });
        await _cluster.In("b", static grain => grain.State.ClearStateAsync());

        var keys = await _cluster.Store.RangeAsync(KeyRange.Prefix(_cluster.IndexPrefix), cancellationToken: Cancellation);
        Assert.Equal(5, keys.KeyValues.Count(static entry => entry.Key.ToString().Contains("/entries/", StringComparison.Ordinal)));
        Assert.Equal(["c", "d", "a"], await States.FindInRange<Account>("age").Keys());
    }

    [Fact]
    public async Task A_compound_index_has_equality_on_leading_items_and_a_range_on_the_next_in_both_orders()
    {
        await _cluster.Redeploy(
            silo => silo.AddGranaryIndex<Account>("by", one => (one.Notes, one.Email, one.Age), unique: true, ignoreCase: true));
        (string Tenant, string? Status, int Age)[] rows =
            [("x", null, 1), ("x", "open", -1), ("X", "Open", 2), ("x", "open", 10), ("x", "opened", 0), ("xy", "open", 5), ("x", null, 1)];
        await Task.WhenAll(rows.Select((row, i) =>
            _cluster.Save($"{i}", new Account { Notes = row.Tenant, Email = row.Status, Age = row.Age })));

        var newest = await States.Find<Account>("by", ("x", "OPEN")).Descending().GetPageAsync(2, null, Cancellation);
        var older = await States.Find<Account>("by", ("x", "OPEN")).Descending().GetPageAsync(2, newest.NextToken, Cancellation);

        Assert.Equal([10, 2, -1], newest.Items.Concat(older.Items).Select(one => one.State!.Age));
        Assert.Equal(["0", "6", "1", "2", "3", "4"], await States.Find<Account>("by", "x").Keys());
        Assert.Equal(["2", "3"], await States.FindInRange<Account>("by", from: ("x", "open", 0)).Keys());
        Assert.Equal(["1", "2", "3"], await States.FindInRange<Account>("by", before: ("x", "opened")).Keys());
        Assert.Equal(4, await States.FindByPrefix<Account>("by", ("x", "o")).CountAsync(Cancellation));
        Assert.Equal(["6", "5"], (await States.List<Account>(typeof(UserGrain)).Descending().Keys())[..2]);
        Assert.Throws<ArgumentException>(() => States.FindInRange<Account>("by", ("x", "a"), ("y", "b")));
        await Assert.ThrowsAsync<ArgumentException>(() => States.Find<Account>("by", ("x", 1)).Keys());
        await Assert.ThrowsAsync<UniqueIndexException>(() => _cluster.Save("late", new Account { Notes = "x", Email = "OPEN", Age = 2 }));
    }

    [Fact]
    public async Task A_unique_value_goes_to_one_of_many_and_the_others_stay_usable()
    {
        var keys = Enumerable.Range(0, 40).Select(static i => $"{i}").ToList();
        await Task.WhenAll(keys.Select(key => _cluster.Save(key, new Account { Email = key })));

        var failures = await Task.WhenAll(keys.Select((key, i) =>
            Record.ExceptionAsync(() => _cluster.Save(key, new Account { Email = i % 2 == 0 ? "same" : $"new{key}" })).AsTask()));

        var refused = failures.OfType<Exception>().Select(Assert.IsType<UniqueIndexException>).ToList();
        var holder = Assert.Single(await States.Find<Account>("email", "same").Keys());
        Assert.Equal(19, refused.Count);
        Assert.All(refused, one => Assert.Equal(("email", "same", holder), (one.Index, one.Value, one.Holder.Key.ToString())));
        Assert.Equal(20, await States.FindByPrefix<Account>("email", "new").CountAsync(Cancellation));

        await _cluster.In(holder, static grain => grain.State.ClearStateAsync());
        await _cluster.Save(holder == "0" ? "2" : "0", new Account { Email = "same" });
    }

    [Fact]
    public async Task The_largest_write_fits_the_servers_default_limits()
    {
        foreach (var version in (string[])["first", "second"])
        {
            await _cluster.In("a", grain =>
            {
                string[] tags = [.. Enumerable.Range(0, 48).Select(i => $"{version}{i}".PadRight(1024, ' '))];
                grain.State.State = new Account { Email = version, Tags = tags };
                Array.ForEach([.. Enumerable.Range(0, 20)], i => grain.Outbox.Add(grain.Stream($"r{i}"), i));
                return grain.State.WriteStateAsync();
            });
        }

        Assert.Equal(48, await States.FindByPrefix<Account>("tag", "").CountAsync(Cancellation));
    }

    [Fact]
    public async Task A_value_or_a_number_of_values_past_the_limit_is_refused()
    {
        var tooLong = await Assert.ThrowsAsync<OrleansException>(() => _cluster.Save("a", new Account { Email = new string('é', 513) }));
        var tooMany = await Assert.ThrowsAsync<OrleansException>(
            () => _cluster.Save("a", new Account { Tags = [.. Enumerable.Range(0, 50).Select(static i => $"{i}")] }));

        Assert.Matches("index 'email' of Account cannot take this state: .* may have 1024 bytes", tooLong.Message);
        Assert.Contains("51 indexed values, and the limit is 50", tooMany.Message, StringComparison.Ordinal);
        Assert.Empty(await States.List<Account>(typeof(UserGrain)).Keys());
    }

    [Fact]
    public async Task A_wrong_query_names_its_mistake()
    {
        await _cluster.Save("a", new Account { Age = 30 });

        Assert.Contains("no index 'name'", MessageOf(() => States.Find<Account>("name", "")), StringComparison.Ordinal);
        Assert.Contains("Account 'account'", MessageOf(() => States.List<string>(typeof(UserGrain))), StringComparison.Ordinal);
        var text = await Assert.ThrowsAsync<ArgumentException>(() => States.Find<Account>("age", "30").Keys());
        Assert.Contains("has numbers or enums, but the query has strings", text.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<ArgumentException>(() => States.Find<Account>("age", 30).GetPageAsync(1, "not a token!", Cancellation));
        await Assert.ThrowsAsync<ArgumentException>(() => States.Find<Account>("age", 30).GetPageAsync(1, "____", Cancellation));

        static string MessageOf(Func<object> query) => Assert.Throws<ArgumentException>(query).Message;
    }

    public sealed class OnGranary(BothServers servers) : QueryTests(servers, Product.Granary);

    [Needs(Need.Etcd)]
    public sealed class OnEtcd(BothServers servers) : QueryTests(servers, Product.Etcd);
}
