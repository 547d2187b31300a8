using System.Reflection;
using Granary.Orleans.Testing;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>A grain that queries and publishes needs no cluster in its unit test.</summary>
public sealed class UnitTestingTests
{
    [Fact]
    public async Task Queries_find_the_states_that_the_test_sets()
    {
        var states = new TestGrainStates().AddIndex<Account>("recent", account => (account.Email, account.Age), ignoreCase: true);
        var first = states.Set(typeof(UserGrain), "a", new Account { Email = "X", Age = 1 });
        states.Set(typeof(UserGrain), "b", new Account { Email = "x", Age = 2 });
        states.Set(typeof(UserGrain), "c", new Account { Email = "x", Age = 3 });
        states.Set(typeof(UserGrain), "d", new Account { Email = "y", Age = 4 });
        states.Set(typeof(UserGrain), "c", null);

        var newest = states.Find<Account>("recent", "x").Descending();
        var page = await newest.GetPageAsync(1, null, TestContext.Current.CancellationToken);
        var rest = await newest.GetPageAsync(5, page.NextToken, TestContext.Current.CancellationToken);

        Assert.Equal(2, page.Items.Single().State!.Age);
        Assert.Equal(GrainId.Create("user", "a"), first);
        Assert.Equal((first, null), (rest.Items.Single().GrainId, rest.NextToken));
        Assert.Equal(["a", "b", "d"], await states.List<Account>(typeof(UserGrain)).Keys());
        await Assert.ThrowsAsync<ArgumentException>(() => states.Find<Account>("recent", 1).Keys());
    }

    [Fact]
    public void The_test_sees_what_the_grain_has_staged()
    {
        using var outbox = new TestOutbox();
        var grain = new UserGrain(null!, null!, outbox);

        grain.Outbox.Add(DispatchProxy.Create<IAsyncStream<int>, Orders>(), 7);

        Assert.Equal([(StreamId.Create("orders", "all"), 7)], outbox.Staged);
        Assert.Equal(1, grain.Outbox.Count);
        grain.Outbox.Clear();
        Assert.Empty(outbox.Staged);
    }

    public class Orders : DispatchProxy
    {
        protected override object Invoke(MethodInfo? targetMethod, object?[]? args) => StreamId.Create("orders", "all");
    }
}
