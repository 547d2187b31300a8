using System.Globalization;

namespace Granary.Client.Tests;

/// <summary>A followed range stays up to date across any interruption.</summary>
public sealed class FollowingTests(BothServers servers) : ClientTest(servers)
{
    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task Each_state_is_that_of_its_revision(Way way)
    {
        const int Changes = 200;
        await using var client = To(way);
        await client.PutAsync($"{Prefix}first", "0", cancellationToken: Cancellation);
        await client.PutAsync($"{Prefix[..^1]}0", "beside it", cancellationToken: Cancellation);
        var isFollowed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var changing = Task.Run(
            async () =>
            {
                var random = new Random(7);
                for (var i = 0; i < Changes; i++)
                {
                    if (i == Changes / 2)
                    {
                        await isFollowed.Task.WaitAsync(Generous, Cancellation);
                    }

                    var key = $"{Prefix}{random.Next(10)}";
                    var change = random.Next(3) == 0 ? Op.Delete(key) : Op.Put(key, $"{i}");
                    await client.Txn().Then(change, Op.Put($"{Prefix}count", $"{i}")).CommitAsync(Cancellation);
                }

                await client.PutAsync($"{Prefix}end", "", cancellationToken: Cancellation);
            },
            Cancellation);
        var states = new List<RangeState>();
        await foreach (var state in client.FollowAsync(KeyRange.Prefix(Prefix), Cancellation))
        {
            isFollowed.TrySetResult();
            states.Add(state);
            if (state.Pairs.ContainsKey($"{Prefix}end"))
            {
                break;
            }
        }

        await changing;
        Assert.True(states.Count > 1);
        Assert.Equal(states.Select(static state => state.Revision).Order().Distinct(), states.Select(static state => state.Revision));
        foreach (var state in states)
        {
            var held = await client.RangeAsync(KeyRange.Prefix(Prefix), new RangeOptions { Revision = state.Revision }, Cancellation);
            Assert.Equal(held.KeyValues, state.Pairs.Values);
            Assert.Equal(held.KeyValues.Select(static pair => pair.Key), state.Pairs.Keys);
        }
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Revisions_that_were_compacted_during_an_outage_are_skipped(Product product)
    {
        await using var server = await Server.Start(product, Cancellation);
        await using var proxy = TcpProxy.To(new Uri(server.Address).Port);
        await using var near = new GranaryClient(server.Address);
        await using var far = new GranaryClient($"http://127.0.0.1:{proxy.Port}");
        await near.PutAsync("a", "0", cancellationToken: Cancellation);
        await near.PutAsync("b", "0", cancellationToken: Cancellation);
        await using var states = far.FollowAsync(KeyRange.All, Cancellation).GetAsyncEnumerator(Cancellation);
        Assert.True(await states.MoveNextAsync());
        Assert.Equal(["a", "b"], states.Current.Pairs.Keys.Select(static key => key.ToString()));

        proxy.Set(TcpProxy.Wire.Cut);
        await near.DeleteAsync("b", cancellationToken: Cancellation);
        var last = 0L;
        for (var i = 1; i <= 10; i++)
        {
            last = (await near.PutAsync("a", i.ToString(CultureInfo.InvariantCulture), cancellationToken: Cancellation)).Revision;
        }

        await near.CompactAsync(last, waitForRemoval: true, Cancellation);
        proxy.Set(TcpProxy.Wire.Whole);
        Assert.True(await states.MoveNextAsync());
        Assert.Equal(last, states.Current.Revision);
        var (key, pair) = Assert.Single(states.Current.Pairs);
        Assert.Equal(("a", "10"), (key.ToString(), pair.Value.ToString()));

        await near.PutAsync("c", "0", cancellationToken: Cancellation);
        Assert.True(await states.MoveNextAsync());
        Assert.Equal(["a", "c"], states.Current.Pairs.Keys.Select(static key => key.ToString()));
    }
}
