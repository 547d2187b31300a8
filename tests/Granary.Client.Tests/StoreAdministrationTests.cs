using Granary.Protos.Admin;
using Grpc.Core;

namespace Granary.Client.Tests;

/// <summary>The administration of named stores, by a client that spreads its calls over two members.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class StoreAdministrationTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_store_is_created_from_a_stream_of_several_chunks_and_then_moved_changed_and_deleted()
    {
        await using var group = new RaftGroup(Product.Granary, "--election-timeout=2000");
        using var cluster = new StoreCluster(group);
        await cluster.Found(1, Cancellation);
        var host = await cluster.AddHost(Cancellation);
        await using var client = new GranaryClient(group.Servers[0].Address, host.Address);
        var stores = client.Administration.Stores;
        var value = new string('v', 1_200_000);

        // A snapshot has only what its member has applied, so both calls go to the same one.
        await using var source = new GranaryClient(group.Servers[0].Address);
        await source.PutAsync("large", value, cancellationToken: Cancellation);
        using var snapshot = new MemoryStream();
        await foreach (var chunk in source.SnapshotAsync(Cancellation))
        {
            await snapshot.WriteAsync(chunk, Cancellation);
        }

        snapshot.Position = 0;
        Assert.Equal(StatusCode.InvalidArgument, await CodeOf(stores.CreateFromSnapshotAsync(new(), snapshot, null, Cancellation)));
        Assert.Equal(0, snapshot.Position);

        var request = new StoreCreateRequest { Name = "a", Settings = new() { Port = cluster.PortOf("a"), Replicas = 1 } };
        await stores.CreateFromSnapshotAsync(request, snapshot, cancellationToken: Cancellation);
        var store = await stores.WaitUntilReadyAsync("a", Cancellation);
        Assert.Equal(StatusCode.AlreadyExists, await CodeOf(stores.CreateAsync(request, Cancellation)));

        var move = Assert.Single(await stores.DrainAsync(store.Leader, cancellationToken: Cancellation));
        Assert.Equal(move.To, Assert.Single((await stores.WaitForMovesAsync("a", Cancellation)).Replicas).Member);
        Assert.Equal(-1, (await stores.SetAsync("a", new() { QuotaBytes = -1 }, Cancellation)).Settings.QuotaBytes);

        Assert.Equal(StatusCode.NotFound, await CodeOf(stores.DeleteAsync("a", id: store.Id + 1, cancellationToken: Cancellation)));
        Assert.True(await stores.DeleteAsync("a", cancellationToken: Cancellation) > DateTimeOffset.UtcNow);
        Assert.Equal(StatusCode.NotFound, await CodeOf(stores.WaitUntilReadyAsync("a", Cancellation)));
        await stores.UndeleteAsync("a", Cancellation);
        await using var tenant = new GranaryClient([.. (await stores.WaitUntilReadyAsync("a", Cancellation)).Endpoints]);
        Assert.Equal(value, (await tenant.GetAsync("large", Cancellation))?.Value.ToString());
    }

    private static async Task<StatusCode> CodeOf(Task call) => (await Assert.ThrowsAsync<GranaryException>(() => call)).StatusCode;
}
