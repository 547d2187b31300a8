using Granary.Orleans.Tests.Queues;
using Orleans.Hosting;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>A unique value is not given out twice while its index is incomplete, or has two definitions.</summary>
public sealed class IndexUniquenessTests(BothServers servers) : IAsyncDisposable
{
    private static readonly string TooLong = new('e', 2000);

    private readonly QueueCluster _cluster = new(servers.Of(Product.Granary).Address);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_claim_waits_for_the_first_build()
    {
        await _cluster.AddAccountSilo();
        await Claim("a", "taken");
        HeldWrites? hold = null;
        await _cluster.Redeploy(silo => hold = new HeldWrites(AddEmail(silo), "!locks"));
        await hold!.Reached;

        var (taken, free) = (Claim("b", "taken"), Claim("c", "free"));
        await _cluster.Save("d", new Account { Age = 1 });
        hold.Dispose();

        await Assert.ThrowsAsync<UniqueIndexException>(() => taken);
        await free;
    }

    [Fact]
    public async Task A_claim_fails_if_another_definition_gives_its_value_out_after_its_check()
    {
        var exact = await _cluster.AddAccountSilo(static silo => AddEmail(silo));
        var folded = await _cluster.AddAccountSilo(
            static silo => silo.AddGranaryIndex<Account>("email", static one => one.Email, unique: true, ignoreCase: true));
        using var hold = new HeldWrites(folded, "/user/b/");
        var second = _cluster.Save("b", new Account { Email = "Same" }, folded);
        await hold.Reached;
        Assert.Null(await _cluster.Store.GetAsync(_cluster.KeyOf("b"), cancellationToken: Cancellation));

        // The repair of the other definition's entry waits too, as it may by chance.
        var holdClaim = folded.Calls().OnWrite;
        folded.Calls().OnWrite = request =>
            FaultyCalls.HasKey(request, "/user/a/") ? Task.FromResult(WriteFault.LostRequest) : holdClaim(request);
        await _cluster.Save("a", new Account { Email = "same" }, exact);
        hold.Dispose();

        await Assert.ThrowsAsync<UniqueIndexException>(() => second);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Two_definitions_give_each_of_many_concurrent_values_out_once()
    {
        var exact = await _cluster.AddAccountSilo(static silo => AddEmail(silo));
        var folded = await _cluster.AddAccountSilo(
            static silo => silo.AddGranaryIndex<Account>("email", static one => one.Email, unique: true, ignoreCase: true));

        var outcomes = await Task.WhenAll(Enumerable.Range(0, 40).Select(async i =>
            await Record.ExceptionAsync(() => _cluster.Save($"{i}", new Account { Email = $"e{i / 2}" }, i % 2 == 0 ? exact : folded))));

        Assert.All(outcomes.Chunk(2), static pair => Assert.IsType<UniqueIndexException>(Assert.Single(pair.OfType<Exception>())));
    }

    [Fact]
    public async Task A_claim_fails_if_the_index_is_dropped_after_its_check()
    {
        var host = await _cluster.AddAccountSilo(static silo => AddEmail(silo));
        await Claim("a", "taken");
        using var hold = new HeldWrites(host, "/user/b/");
        var second = Claim("b", "taken");
        await hold.Reached;

        await _cluster.States().DropIndexAsync<Account>("email", Cancellation);
        hold.Dispose();

        await Assert.ThrowsAsync<UniqueIndexException>(() => second);
    }

    [Fact]
    public async Task An_unreadable_state_in_the_first_build_refuses_claims_and_corrections_until_it_is_cleared()
    {
        await _cluster.AddAccountSilo();
        await Claim("long", TooLong);
        await _cluster.Store.PutAsync(_cluster.KeyOf("unreadable"), "{ not JSON", cancellationToken: Cancellation);
        await _cluster.Redeploy(static silo => AddEmail(silo));

        foreach (var key in (string[])["new", "long"])
        {
            var refusal = await Assert.ThrowsAsync<IndexNotReadyException>(() => Claim(key, "any"));
            Assert.Contains("Change or clear the state of user/unreadable", refusal.Message, StringComparison.Ordinal);
        }

        await _cluster.Edit("unreadable", null);
        await Claim("long", "any");
        await _cluster.AwaitIndex("email");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Grains_correct_their_bad_states_in_any_order_but_not_with_a_taken_value()
    {
        await _cluster.AddAccountSilo();
        string[] bad = [.. Enumerable.Range(10, 40).Select(static i => $"bad{i}")];
        await Task.WhenAll(bad.Select(key => Claim(key, TooLong)).Append(Claim("z", "taken")));
        await _cluster.Redeploy(static silo => AddEmail(silo));

        await Assert.ThrowsAsync<UniqueIndexException>(() => Claim(bad[0], "taken"));
        await Assert.ThrowsAsync<IndexNotReadyException>(() => Claim("new", "free"));
        foreach (var key in bad.Reverse())
        {
            await Claim(key, key);
        }

        await _cluster.AwaitIndex("email");
        Assert.Equal(41, await _cluster.States().FindByPrefix<Account>("email", "").CountAsync(Cancellation));
    }

    private static ISiloBuilder AddEmail(ISiloBuilder silo) =>
        silo.AddGranaryIndex<Account>("email", static one => one.Email, unique: true);

    private Task Claim(string key, string email) => _cluster.Save(key, new Account { Email = email });
}
