using System.Diagnostics;

namespace Granary.Client.Tests;

/// <summary>A lease stays alive as long as its holder, and reports when it is lost.</summary>
public sealed class LeaseTests(BothServers servers) : ClientTest(servers)
{
    private static readonly TimeSpan Short = TimeSpan.FromSeconds(10);

    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task A_lease_is_renewed_and_ends_with_its_keys(Way way)
    {
        await using var client = To(way);
        var start = Stopwatch.GetTimestamp();
        var lease = await client.GrantLeaseAsync(Short, Cancellation);
        Assert.True(lease.TimeToLive >= Short);
        await client.PutAsync(Prefix, "held", new PutOptions { LeaseId = lease.Id }, Cancellation);
        await Eventually.Holds(
            "more than its time has passed",
            () => Task.FromResult(Stopwatch.GetElapsedTime(start) > lease.TimeToLive * 1.3),
            Generous,
            Cancellation);

        Assert.False(lease.Lost.IsCancellationRequested);
        var status = await client.GetLeaseAsync(lease.Id, withKeys: true, Cancellation);
        Assert.Equal((lease.Id, lease.TimeToLive), (status!.Id, status.Granted));
        Assert.Equal([Prefix], status.Keys.Select(static key => key.ToString()));
        Assert.Contains(lease.Id, await client.ListLeasesAsync(Cancellation));

        await lease.DisposeAsync();
        await lease.DisposeAsync();
        Assert.True(lease.Lost.IsCancellationRequested);
        Assert.Null(await client.GetAsync(Prefix, Cancellation));
        Assert.Null(await client.GetLeaseAsync(lease.Id, cancellationToken: Cancellation));
        Assert.False(await client.RevokeLeaseAsync(lease.Id, Cancellation));
    }

    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task A_lease_that_another_client_revokes_is_lost(Way way)
    {
        await using var client = To(way);
        await using var lease = await client.GrantLeaseAsync(Short, Cancellation);
        Assert.True(await client.RevokeLeaseAsync(lease.Id, Cancellation));
        await Eventually.Holds("it is lost", () => Task.FromResult(lease.Lost.IsCancellationRequested), Generous, Cancellation);
        Assert.Equal(lease.Id, Assert.Throws<LeaseLostException>(lease.ThrowIfLost).LeaseId);
    }

    [Theory]
    [Trait(Tier.Name, Tier.Full)]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_lease_that_was_waited_for_is_held_as_long_as_any(Product product)
    {
        await using var proxy = TcpProxy.To(new Uri(Of(product).Address).Port);
        var options = new GranaryClientOptions { CallTimeout = Generous };
        options.Endpoints.Add($"http://127.0.0.1:{proxy.Port}");
        await using var client = new GranaryClient(options);
        proxy.Set(TcpProxy.Wire.Cut);
        var start = Stopwatch.GetTimestamp();
        var granting = client.GrantLeaseAsync(Short, Cancellation);
        await Eventually.Holds(
            "its time has passed before it is granted",
            () => Task.FromResult(Stopwatch.GetElapsedTime(start) > Short),
            Generous,
            Cancellation);
        proxy.Set(TcpProxy.Wire.Whole);
        await using var lease = await granting;
        lease.ThrowIfLost();
        start = Stopwatch.GetTimestamp();
        await Eventually.Holds(
            "its time has passed", () => Task.FromResult(Stopwatch.GetElapsedTime(start) > lease.TimeToLive), Generous, Cancellation);
        lease.ThrowIfLost();
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_lease_is_lost_to_its_holder_before_the_server_ends_it(Product product)
    {
        await using var proxy = TcpProxy.To(new Uri(Of(product).Address).Port);
        await using var direct = To(product);
        await using var client = new GranaryClient($"http://127.0.0.1:{proxy.Port}");
        await using var lease = await client.GrantLeaseAsync(TimeSpan.FromSeconds(10), Cancellation);
        await client.PutAsync(Prefix, "held", new PutOptions { LeaseId = lease.Id }, Cancellation);
        var isHeldWhenLost = new TaskCompletionSource<bool>();
        var isGone = false;
        await using var updates = direct.WatchAsync(Prefix, new WatchOptions { ReportProgress = true, ExcludePuts = true }, Cancellation)
            .GetAsyncEnumerator(Cancellation);
        Assert.True(await updates.MoveNextAsync());
        await using var registration = lease.Lost.Register(() => isHeldWhenLost.TrySetResult(!Volatile.Read(ref isGone)));
        proxy.Set(TcpProxy.Wire.Silent);

        Assert.True(await updates.MoveNextAsync());
        Volatile.Write(ref isGone, true);
        Assert.True(await isHeldWhenLost.Task.WaitAsync(Generous, Cancellation));
        proxy.Set(TcpProxy.Wire.Cut);
    }

    [Theory]
    [Trait(Tier.Name, Tier.Full)]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_lease_is_renewed_at_another_server_when_one_says_nothing(Product product)
    {
        await using var proxy = TcpProxy.To(new Uri(Of(product).Address).Port);
        await using var client = new GranaryClient($"http://127.0.0.1:{proxy.Port}", Of(product).Address);
        await client.PutAsync(Prefix, "", cancellationToken: Cancellation);
        await client.PutAsync(Prefix, "", cancellationToken: Cancellation);
        await using var lease = await client.GrantLeaseAsync(TimeSpan.FromSeconds(15), Cancellation);
        proxy.Set(TcpProxy.Wire.Silent);
        var start = Stopwatch.GetTimestamp();
        await Eventually.Holds(
            "more than its time has passed",
            () => Task.FromResult(Stopwatch.GetElapsedTime(start) > lease.TimeToLive * 1.3),
            Generous,
            Cancellation);
        lease.ThrowIfLost();
        proxy.Set(TcpProxy.Wire.Cut);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task An_expiring_lease_ends_unless_it_is_renewed(Product product)
    {
        await using var client = new GranaryClient(Of(product).Address);
        var kept = await client.GrantExpiringLeaseAsync(Short, Cancellation);
        var left = await client.GrantExpiringLeaseAsync(Short, Cancellation);
        await client.PutAsync($"{Prefix}kept", "", new PutOptions { LeaseId = kept }, Cancellation);
        await client.PutAsync($"{Prefix}left", "", new PutOptions { LeaseId = left }, Cancellation);
        await Eventually.Holds(
            "it has ended",
            async () =>
            {
                Assert.True(await client.RenewLeaseAsync(kept, Cancellation) >= Short);
                return await client.GetAsync($"{Prefix}left", Cancellation) is null;
            },
            Generous,
            Cancellation);
        Assert.NotNull(await client.GetAsync($"{Prefix}kept", Cancellation));
        Assert.Null(await client.RenewLeaseAsync(left, Cancellation));
        Assert.True(await client.RevokeLeaseAsync(kept, Cancellation));
        Assert.Null(await client.GetAsync($"{Prefix}kept", Cancellation));
    }

    [Fact]
    public async Task With_its_client_a_lease_is_lost_and_a_watch_ends()
    {
        var client = To(Product.Granary);
        await using var lease = await client.GrantLeaseAsync(Short, Cancellation);
        await using var updates = client.WatchAsync(Prefix, new WatchOptions { ReportProgress = true }, Cancellation)
            .GetAsyncEnumerator(Cancellation);
        Assert.True(await updates.MoveNextAsync());
        var watching = updates.MoveNextAsync().AsTask();
        client.Dispose();
        await Assert.ThrowsAnyAsync<Exception>(() => watching.WaitAsync(Generous, Cancellation));
        Assert.False(watching.IsCompletedSuccessfully);
        Assert.True(watching.IsCompleted);
        await Eventually.Holds("it is lost", () => Task.FromResult(lease.Lost.IsCancellationRequested), Generous, Cancellation);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_lease_outlives_a_restart_of_the_server(Product product)
    {
        await using var server = await Server.Start(product, Cancellation);
        await using var client = new GranaryClient(server.Address);
        await using var lease = await client.GrantLeaseAsync(TimeSpan.FromSeconds(20), Cancellation);
        await client.PutAsync("a", "held", new PutOptions { LeaseId = lease.Id }, Cancellation);
        await server.Kill(Cancellation);
        await server.StartAgain(Cancellation);
        var start = Stopwatch.GetTimestamp();
        await Eventually.Holds(
            "its time has passed", () => Task.FromResult(Stopwatch.GetElapsedTime(start) > lease.TimeToLive), Generous, Cancellation);
        lease.ThrowIfLost();
        Assert.NotNull(await client.GetAsync("a", Cancellation));
    }
}
