namespace Granary.Client.Tests;

/// <summary>Locks have one holder, and elections one leader.</summary>
public sealed class CoordinationTests(BothServers servers) : ClientTest(servers)
{
    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task A_lock_has_one_holder_at_a_time_and_a_fencing_revision_that_grows(Way way)
    {
        await using var client = To(way);
        var holders = 0;
        var revisions = new List<long>();
        await Task.WhenAll(Enumerable.Range(0, 12).Select(async _ =>
        {
            await using var held = await client.LockAsync(Prefix, cancellationToken: Cancellation);
            Assert.Equal(1, Interlocked.Increment(ref holders));
            revisions.Add(held.Revision);
            Assert.True((await client.Txn().If(When.Exists(held.Key)).CommitAsync(Cancellation)).HasSucceeded);
            Assert.Equal(0, Interlocked.Decrement(ref holders));
        }));
        Assert.Equal(revisions.Order(), revisions);
        Assert.Equal(12, revisions.Distinct().Count());
        Assert.Equal(0, (await client.RangeAsync(KeyRange.Prefix(Prefix), cancellationToken: Cancellation)).Count);
    }

    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task Trying_a_held_lock_does_not_wait_and_a_canceled_waiter_leaves_the_queue(Way way)
    {
        await using var client = To(way);
        await using (var held = await client.TryLockAsync(Prefix, cancellationToken: Cancellation))
        {
            Assert.NotNull(held);
            Assert.Null(await client.TryLockAsync(Prefix, cancellationToken: Cancellation));

            using var canceling = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
            var waiting = client.LockAsync(Prefix, TimeSpan.FromMinutes(10), canceling.Token);
            await Eventually.Holds("it waits", async () => (await Waiting()) == 2, Generous, Cancellation);
            await canceling.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
            await Eventually.Holds("it has left, long before its lease ends", async () => await Waiting() == 1, Generous, Cancellation);
        }

        await using var next = await client.TryLockAsync(Prefix, cancellationToken: Cancellation);
        Assert.NotNull(next);

        async Task<long> Waiting() => (await client.RangeAsync(KeyRange.Prefix(Prefix), cancellationToken: Cancellation)).Count;
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    [Needs(Need.Etcd)]
    public async Task A_lock_of_etcdctl_is_waited_for(Product product)
    {
        await using var client = To(product);
        using var other = Tool.StartEtcdctl(Of(product), "lock", Prefix);
        Assert.NotNull(await other.StandardOutput.ReadLineAsync(Cancellation));
        var waiting = client.LockAsync(Prefix, cancellationToken: Cancellation);
        await Eventually.Holds(
            "it waits",
            async () => (await client.RangeAsync(KeyRange.Prefix(Prefix), cancellationToken: Cancellation)).Count == 2,
            Generous,
            Cancellation);
        Assert.False(waiting.IsCompleted);

        Assert.True(Signals.TrySend(other.Id, Signals.Terminate));
        await using var held = await waiting.WaitAsync(Generous, Cancellation);
        Assert.Equal(1, (await client.RangeAsync(KeyRange.Prefix(Prefix), cancellationToken: Cancellation)).Count);
        await other.WaitForExitAsync(Cancellation);
    }

    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task A_lost_lock_reports_its_loss_and_a_waiter_without_a_lease_fails(Way way)
    {
        await using var client = To(way);
        await using var held = await client.LockAsync(Prefix, TimeSpan.FromSeconds(10), Cancellation);
        var waiting = client.LockAsync(Prefix, TimeSpan.FromSeconds(10), Cancellation);
        await Eventually.Holds("it waits", async () => (await Keys()).Count == 2, Generous, Cancellation);
        await client.RevokeLeaseAsync((await Keys())[1].LeaseId, Cancellation);
        await Assert.ThrowsAsync<LeaseLostException>(() => waiting);

        await client.RevokeLeaseAsync((await Keys())[0].LeaseId, Cancellation);
        await Eventually.Holds("it is lost", () => Task.FromResult(held.Lost.IsCancellationRequested), Generous, Cancellation);
        Assert.False((await client.Txn().If(When.Exists(held.Key)).CommitAsync(Cancellation)).HasSucceeded);

        async Task<IReadOnlyList<KeyValue>> Keys() =>
            (await client.RangeAsync(
                KeyRange.Prefix(Prefix), new RangeOptions { SortBy = SortTarget.CreateRevision }, Cancellation)).KeyValues;
    }

    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task An_election_has_one_leader_that_all_observers_see(Way way)
    {
        await using var client = To(way);
        Assert.Null(await client.GetLeaderAsync(Prefix, Cancellation));
        await using var seen = client.ObserveLeaderAsync(Prefix, Cancellation).GetAsyncEnumerator(Cancellation);
        Assert.True(await seen.MoveNextAsync());
        Assert.Null(seen.Current);

        var first = await client.CampaignAsync(Prefix, "first", cancellationToken: Cancellation);
        Assert.Equal("first", await Next());
        var second = client.CampaignAsync(Prefix, "second", cancellationToken: Cancellation);
        await first.ProclaimAsync("first, still", Cancellation);
        Assert.Equal("first, still", await Next());
        Assert.Equal(first.Key, (await client.GetLeaderAsync(Prefix, Cancellation))!.Key);
        Assert.False(second.IsCompleted);

        await first.DisposeAsync();
        await using var next = await second.WaitAsync(Generous, Cancellation);
        Assert.True(next.Revision > first.Revision);
        Assert.Equal("second", await Next());
        await Assert.ThrowsAsync<LeaseLostException>(() => first.ProclaimAsync("again", Cancellation));
        Assert.Equal("second", (await client.GetLeaderAsync(Prefix, Cancellation))!.Value.ToString());

        // The interval without a leader may or may not be observed.
        async Task<string> Next()
        {
            do
            {
                Assert.True(await seen.MoveNextAsync());
            }
            while (seen.Current is null);

            return seen.Current.Value.ToString();
        }
    }
}
