using Google.Protobuf;
using Granary.Client.Connections;
using Granary.Protos;

namespace Granary.Client.Tests;

/// <summary>A watch notices that its store was restored or replaced, and does not mistake a lagging member for that.</summary>
public sealed class ResetTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task After_a_restart_without_data_a_watch_fails_and_a_copy_is_read_again(Product product)
    {
        await using var server = await Server.Start(product, Cancellation);
        await using var client = new GranaryClient(server.Address);
        await client.PutAsync("old", "1", cancellationToken: Cancellation);
        await client.PutAsync("old", "2", cancellationToken: Cancellation);
        var watch = client.WatchAsync(KeyRange.All, new WatchOptions { StartRevision = 3 }, Cancellation);
        var updates = watch.GetAsyncEnumerator(Cancellation);
        var states = client.FollowAsync(KeyRange.All, Cancellation).GetAsyncEnumerator(Cancellation);
        Assert.True(await updates.MoveNextAsync() && await states.MoveNextAsync());

        await server.Stop(Cancellation);
        Directory.Delete(server.DataDirectory, recursive: true);
        await server.StartAgain(Cancellation);
        await Assert.ThrowsAsync<StoreResetException>(() => updates.MoveNextAsync().AsTask().WaitAsync(Generous, Cancellation));
        Assert.True(await states.MoveNextAsync().AsTask().WaitAsync(Generous, Cancellation));
        Assert.Empty(states.Current.Pairs);
    }

    [Fact]
    public async Task A_lagging_member_is_no_reset() =>
        Assert.Equal(Store.Revision + 1, (await FirstUpdate(Store.Cluster, Store.Revision - 5)).Revision);

    [Fact]
    public Task Another_cluster_is_a_reset_although_it_is_ahead() =>
        Assert.ThrowsAsync<StoreResetException>(() => FirstUpdate(Store.Cluster + 1, Store.Revision + 5));

    private static async Task<WatchUpdate> FirstUpdate(ulong cluster, long revision)
    {
        var creation = new WatchPart { IsCreation = true, ClusterId = cluster, StoreRevision = revision, Events = [] };
        await using var client = new GranaryClient(new Store(creation), TimeProvider.System);
        return await client.WatchAsync("k", cancellationToken: Cancellation).FirstAsync(Cancellation);
    }

    /// <summary>A store whose watch is served by another member than its reads.</summary>
    private sealed class Store(WatchPart creation) : ICalls
    {
        public const long Revision = 10;
        public const ulong Cluster = 1;

        public TimeSpan CallTimeout => Generous;

        public Task<TResponse> Invoke<TRequest, TResponse>(
            UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken, TimeSpan? atMost = null)
            where TRequest : IMessage
            where TResponse : class, IMessage<TResponse> =>
            Task.FromResult((TResponse)(object)new RangeResponse { Header = new() { ClusterId = Cluster, Revision = Revision } });

        public IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, CancellationToken cancellationToken)
        {
            var next = new KeyValue { Key = "k", Value = "v", CreateRevision = 1, ModRevision = Revision + 1, Version = 2, LeaseId = 0 };
            WatchPart[] parts = [creation, new() { Events = [new WatchEvent { IsDeletion = false, KeyValue = next }] }];
            return parts.ToAsyncEnumerable();
        }

        public IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public void Dispose()
        {
        }
    }
}
