using Granary.Orleans.Due;
using Granary.Orleans.Testing;
using Granary.Orleans.Tests.Queues;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>A state that has expired is gone, even if nothing has cleared it. The silo has no reader of due keys.</summary>
public sealed class ExpiredStateTests(BothServers servers) : IAsyncLifetime
{
    private static readonly DateTimeOffset Start = new(2040, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly QueueCluster _cluster = new(servers.Of(Product.Granary).Address);
    private readonly SetClock _clock = new() { Now = Start };

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        await _cluster.AddAccountSilo(silo => silo
            .AddGranaryIndex<Account>("email", static account => account.Email, unique: true)
            .AddGranaryExpiry<Account>(static account => Start.AddDays(account.Age))
            .Services.AddGranaryTestClock(_clock).RemoveAll<IDueKeys>());
        await _cluster.Save("expired", new Account { Age = 1, Email = "expired" });
        await _cluster.Save("live", new Account { Age = 2, Email = "live" });
        await _cluster.Edit("foreign", new Account { Age = 1, Email = "foreign" });
        _clock.Now = Start.AddDays(1);
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(WriteFault.None)]
    [InlineData(WriteFault.LostRequest)]
    public async Task No_query_finds_it_even_if_it_cannot_be_cleared(WriteFault ofClears)
    {
        _cluster.Hosts[0].Calls().OnWrite =
            request => Task.FromResult(FaultyCalls.HasKey(request, "/account/") ? ofClears : WriteFault.None);
        StateQuery<Account>[] queries =
            [_cluster.States().List<Account>(typeof(UserGrain)), _cluster.States().FindByPrefix<Account>("email", "")];

        foreach (var query in queries)
        {
            Assert.Equal(["live"], await query.Keys());
        }

        foreach (var query in queries)
        {
            Assert.Equal(1, await query.CountAsync(Cancellation));
            Assert.Equal(["live"], await query.WithoutStates().Keys());
        }
    }

    [Fact]
    public async Task It_is_cleared_in_a_store_that_rejects_every_put()
    {
        _cluster.Hosts[0].Calls().OnWrite = static request =>
            FaultyCalls.HasKey(request, "/account/") && FaultyCalls.HasKey(request, "!indexed")
            ? throw new GranaryException("etcdserver: mvcc: database space exceeded", StatusCode.ResourceExhausted, mayHaveHappened: false)
            : Task.FromResult(WriteFault.None);

        await _cluster.In("expired", static grain => Task.Run(() => Assert.False(grain.State.RecordExists)));

        Assert.Equal(0, await _cluster.CountKeys(_cluster.KeyOf("expired")));
    }

    [Fact]
    public async Task It_holds_no_unique_value()
    {
        await _cluster.Save("first", new Account { Age = 2, Email = "expired" });
        await _cluster.Save("second", new Account { Age = 2, Email = "foreign" });

        await Assert.ThrowsAsync<UniqueIndexException>(() => _cluster.Save("third", new Account { Age = 2, Email = "live" }));
        Assert.Equal(0, await _cluster.CountKeys(_cluster.KeyOf("expired")));
    }
}
