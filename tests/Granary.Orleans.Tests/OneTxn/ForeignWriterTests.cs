using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Hosting;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>An index stays exact when a program other than its silos writes the states.</summary>
public abstract class ForeignWriterTests(BothServers servers, Product product) : IAsyncLifetime
{
    private readonly QueueCluster _cluster = new(servers.Of(product).Address);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private GrainStates States => _cluster.States();

    public async ValueTask InitializeAsync()
    {
        await _cluster.AddAccountSilo(AccountCluster.AddIndexes);
        await Task.WhenAll(_cluster.AwaitIndex("email"), _cluster.AwaitIndex("age"), _cluster.AwaitIndex("tag"));
        await Task.WhenAll(((string[])["a", "b", "c"]).Select((key, i) => _cluster.Save(key, new Account { Email = key, Age = i })));
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    [Fact]
    public async Task Queries_counts_and_claims_are_right_before_any_entry_is_repaired()
    {
        _cluster.Hosts[0].Calls().OnWrite = request => Task.FromResult(
            FaultyCalls.HasKey(request, "/entries/") && !FaultyCalls.HasKey(request, "!indexed")
                ? WriteFault.LostRequest
                : WriteFault.None);

        await _cluster.Edit("a", new Account { Email = "z", Age = 9 });
        await _cluster.Edit("b", null);
        await _cluster.Edit("d", new Account { Email = "d", Age = 1 });

        Assert.Equal(["d", "c", "a"], await States.FindInRange<Account>("age").WithoutStates().Keys());
        Assert.Equal(["a", "d", "c"], await States.FindByPrefix<Account>("email", "").Descending().Keys());
        Assert.Equal(2, await States.FindInRange<Account>("age", before: 5).CountAsync(Cancellation));
        Assert.Equal(0, await States.Find<Account>("email", "a").CountAsync(Cancellation));
        var refused = await Assert.ThrowsAsync<UniqueIndexException>(() => _cluster.Save("e", new Account { Email = "z" }));
        Assert.Equal("a", refused.Holder.Key.ToString());
    }

    [Fact]
    public async Task A_duplicate_is_in_the_status_and_the_health_check_until_it_is_resolved()
    {
        var health = _cluster.Services.GetRequiredService<HealthCheckService>();

        await _cluster.Edit("d", new Account { Email = "a" });

        await Eventually.Holds("it is reported", async () => (await Status()).Duplicates is ["a"], Generous, Cancellation);
        Assert.Equal(HealthStatus.Degraded, (await health.CheckHealthAsync(Cancellation)).Status);
        await _cluster.Edit("d", null);
        Assert.Empty((await Status()).Duplicates);
        Assert.Equal(HealthStatus.Healthy, (await health.CheckHealthAsync(Cancellation)).Status);
        Assert.DoesNotContain(await AllKeys(), key => key.Contains("/duplicates/", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("""{"Email":"b"}""", "has this value already")]
    [InlineData("""{"Email":"a"}""", null)]
    [InlineData("""{"Email":"free"}""", null)]
    [InlineData("""{"Emial":"free"}""", "^Account has no member at Emial,")]
    [InlineData("""{ "$id": "1", "email": "free", "Tags": ["x"] }""", null)]
    [InlineData("""{"Blokced":false}""", "^Account has no member at Blokced,")]
    [InlineData("[]", "^The application cannot use this value as Account: [^\n]* Correct the value.$")]
    public async Task The_console_may_not_save_the_unique_value_of_another_or_what_the_grain_would_not_get(string value, string? objection)
    {
        var service = _cluster.IndexPrefix.Replace("indexes/", "", StringComparison.Ordinal);
        var request = _cluster.KeyOf("a").Replace($"{service}storage/", $"{service}checks/requests/1/", StringComparison.Ordinal);

        await _cluster.Store.PutAsync(request, value, cancellationToken: Cancellation);

        KeyValue? response = null;
        await Eventually.Holds(
            "a silo responds",
            async () => (response = await _cluster.Store.GetAsync($"{service}checks/responses/1", Cancellation)) is not null,
            Generous,
            Cancellation);
        Assert.Matches(objection ?? "^$", response!.Value.ToString());
    }

    [Fact]
    public async Task An_unreadable_state_is_named_by_queries_and_claims_until_it_is_replaced()
    {
        await _cluster.Store.PutAsync(_cluster.KeyOf("b"), "{ not JSON", cancellationToken: Cancellation);

        var query = await Assert.ThrowsAsync<IndexNotReadyException>(() => States.Find<Account>("email", "a").CountAsync(Cancellation));
        var claim = await Assert.ThrowsAsync<IndexNotReadyException>(() => _cluster.Save("d", new Account { Email = "b" }));
        var list = await Assert.ThrowsAsync<InvalidOperationException>(() => States.List<Account>(typeof(UserGrain)).Keys());
        Assert.All((Exception[])[query, claim, list], refusal => Assert.Contains("user/b", refusal.Message, StringComparison.Ordinal));

        await _cluster.Edit("b", new Account { Email = "new" });

        await _cluster.AwaitIndex("email");
        Assert.Equal(["a", "c", "b"], await States.FindByPrefix<Account>("email", "").WithoutStates().Keys());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_silo_joins_with_the_changes_of_its_absence_and_scans_only_after_a_compaction(bool isCompacted)
    {
        await using var own = await Server.Start(product, Cancellation);
        await using var cluster = new QueueCluster(own.Address);
        await cluster.AddAccountSilo(AccountCluster.AddIndexes);
        await Task.WhenAll(((string[])["a", "b", "c"]).Select(key => cluster.Save(key, new Account { Email = key })));
        await Task.WhenAll(cluster.AwaitIndex("email"), cluster.AwaitIndex("age"), cluster.AwaitIndex("tag"));
        await cluster.Redeploy();
        await cluster.Edit("a", new Account { Email = "z" });
        await cluster.Edit("b", null);
        var last = await cluster.Store.PutAsync("k", "", cancellationToken: Cancellation);
        await (isCompacted ? cluster.Store.CompactAsync(last.Revision, cancellationToken: Cancellation) : Task.CompletedTask);
        var scans = 0;

        await cluster.Redeploy(silo =>
        {
            AccountCluster.AddIndexes(silo);
            IndexBuildTests.OnWrite(silo, request =>
            {
                scans += FaultyCalls.HasKey(request, "!locks") ? 1 : 0;
                return WriteFault.None;
            });
        });

        Assert.True((await cluster.States().GetIndexStatusAsync<Account>("email", Cancellation)).IsComplete);
        Assert.Equal(["c", "a"], await cluster.States().FindByPrefix<Account>("email", "").WithoutStates().Keys());
        Assert.Equal(isCompacted, scans > 0);
    }

    [Fact]
    public async Task Two_definitions_run_side_by_side()
    {
        var other = await _cluster.AddAccountSilo(silo => silo.AddGranaryIndex<Account>("email", one => $"{one.Email}@", unique: true));
        var next = other.Services.GetRequiredService<GrainStates>();
        Assert.Equal(["a"], await next.Find<Account>("email", "a@").Keys());

        await _cluster.Save("d", new Account { Email = "d" }, other);
        await _cluster.Save("e", new Account { Email = "e" }, _cluster.Hosts[0]);

        Assert.Equal(["d"], await States.Find<Account>("email", "d").Keys());
        Assert.Equal(["e"], await next.Find<Account>("email", "e@").Keys());
        await Assert.ThrowsAsync<UniqueIndexException>(() => _cluster.Save("f", new Account { Email = "e" }, other));
    }

    [Fact]
    public async Task A_new_build_whose_selector_reads_other_data_gets_new_entries()
    {
        var suffix = new[] { "" };
        await _cluster.Redeploy(silo => silo.AddGranaryIndex<Account>("name", one => one.Email + suffix[0]));
        await _cluster.AwaitIndex("name");
        await _cluster.Stop(_cluster.Hosts[0]);

        suffix[0] = "@";
        await _cluster.AddAccountSilo(silo => silo.AddGranaryIndex<Account>("name", one => one.Email + suffix[0]));

        var query = States.Find<Account>("name", "a@");
        await Eventually.Holds("it is found", async () => await query.CountAsync(Cancellation) == 1, Generous, Cancellation);
    }

    [Fact]
    public async Task An_entry_that_no_state_explains_makes_the_index_check_itself()
    {
        var entry = (await AllKeys()).Single(key => key.Contains("/entries/sa!", StringComparison.Ordinal));
        await _cluster.Store.Txn().Then(Op.Delete(entry), Op.Put(entry.Replace("/sa!", "/sx!"), "")).CommitAsync(Cancellation);

        await Assert.ThrowsAsync<IndexNotReadyException>(() => States.Find<Account>("email", "x").Keys());

        Assert.Equal(["a", "b", "c"], await States.FindByPrefix<Account>("email", "").WithoutStates().Keys());
    }

    [Fact]
    public async Task A_value_stays_unique_after_all_keys_of_the_index_are_deleted()
    {
        await _cluster.Store.DeleteAsync(KeyRange.Prefix(_cluster.IndexPrefix), cancellationToken: Cancellation);

        await Assert.ThrowsAsync<UniqueIndexException>(() => _cluster.Save("d", new Account { Email = "a" }));
    }

    private Task<IndexStatus> Status() => States.GetIndexStatusAsync<Account>("email", Cancellation);

    private async Task<List<string>> AllKeys() =>
        await _cluster.Store.EnumerateAsync(KeyRange.Prefix(_cluster.IndexPrefix)).Select(one => $"{one.Key}").ToListAsync(Cancellation);

    public sealed class OnGranary(BothServers servers) : ForeignWriterTests(servers, Product.Granary);

    [Needs(Need.Etcd)]
    [Trait(Tier.Name, Tier.Native)]
    public sealed class OnEtcd(BothServers servers) : ForeignWriterTests(servers, Product.Etcd);
}
