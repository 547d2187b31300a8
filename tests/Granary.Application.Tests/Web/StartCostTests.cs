using System.Collections.Concurrent;
using Google.Protobuf;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Orleans;
using Granary.Protos;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Application.Tests.Web;

/// <summary>A restart costs the same however many states the store has.</summary>
public sealed class StartCostTests : WebTest
{
    [Fact]
    public async Task Neither_a_restart_nor_a_page_has_the_store_count_the_states_or_the_index_entries()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation);
        await using var store = new GranaryClient(server.Address);
        var calls = new RecordedRanges(store.Txn().Calls);
        var app = await Start(Configure);
        await GrainsOf(app).GetGrain<INoteGrain>("a").Write("abc");
        await app.Services.GetRequiredService<GrainStates>().Find<NoteGrain.Note>("text", "abc").SingleAsync(Cancellation);
        await Stop(app);
        var all = await store.RangeAsync(KeyRange.Prefix("orleans/"), cancellationToken: Cancellation);
        var growing = all.KeyValues.Select(static one => one.Key).Where(IsStateOrEntry).ToList();
        Assert.Equal(2, growing.Count);
        calls.Counted.Clear();

        app = await Start(Configure);
        var states = app.Services.GetRequiredService<GrainStates>();
        Assert.Single((await states.List<NoteGrain.Note>(typeof(NoteGrain)).GetPageAsync(10, token: null, Cancellation)).Items);
        Assert.Single((await states.FindByPrefix<NoteGrain.Note>("text", "a").GetPageAsync(10, token: null, Cancellation)).Items);

        Assert.DoesNotContain(calls.Counted, range => growing.Exists(key => range.Key.CompareTo(key) <= 0 && key.CompareTo(range.End) < 0));
        await Stop(app);

        void Configure(ISiloBuilder silo)
        {
            silo.Services.AddSingleton<IGranaryClient>(new GranaryClient(calls, TimeProvider.System));
            silo.UseGranary().AddGranaryIndex<NoteGrain.Note>("text", static note => note.Text);
        }

        static bool IsStateOrEntry(Bytes key) => key.ToString().Contains("/note/a/", StringComparison.Ordinal);
    }

    private sealed class RecordedRanges(ICalls calls) : ICalls
    {
        /// <summary>The ranges that were read with a count of all their keys.</summary>
        public ConcurrentQueue<KeyRange> Counted { get; } = [];

        public TimeSpan CallTimeout => calls.CallTimeout;

        public Task<TResponse> Invoke<TRequest, TResponse>(
            UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken, TimeSpan? atMost = null)
            where TRequest : IMessage
            where TResponse : class, IMessage<TResponse>
        {
            var ranges = request is TxnRequest txn
                ? txn.Success.Concat(txn.Failure).Select(static operation => operation.RequestRange).OfType<RangeRequest>()
                : new IMessage[] { request }.OfType<RangeRequest>();
            foreach (var range in ranges.Where(static range => range is { OmitCount: false, RangeEnd.IsEmpty: false }))
            {
                Counted.Enqueue(KeyRange.Between(range.Key.Memory, range.RangeEnd.Memory));
            }

            return calls.Invoke(method, request, cancellationToken, atMost);
        }

        public IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, CancellationToken cancellationToken) =>
            calls.Watch(request, cancellationToken);

        public IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken) =>
            calls.Snapshot(request, cancellationToken);

        public void Dispose()
        {
            // The test owns the connection.
        }
    }
}
