using System.Runtime.CompilerServices;
using Google.Protobuf;
using Granary.Client.Connections;
using Granary.Protos;

namespace Granary.Client.Tests;

/// <summary>The client reassembles a fragmented revision, and buffers no more than that revision.</summary>
public sealed class FragmentTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Each_of_many_fragmented_revisions_is_delivered_when_it_is_complete()
    {
        using var calls = new Parts([Part([2, 3], isFragment: true), Part([3, 3], isFragment: true), Part([3, 4, 5], isFragment: true), Part([6], isFragment: false)]);
        var told = new List<(long Revision, long[] Events)>();
        await foreach (var update in new Watching(calls, KeyRange.Prefix("k"), new WatchOptions { StartRevision = 2 }, TimeProvider.System)
            .Run(Cancellation))
        {
            told.Add((update.Revision, [.. update.Events.Select(static one => one.Revision)]));
            if (update.Revision == 6)
            {
                break;
            }
        }

        Assert.Equal([(2, "2"), (4, "3,3,3,3,4"), (6, "5,6")], told.Select(static one => ((int)one.Revision, string.Join(',', one.Events))));
    }

    private static WatchPart Part(long[] revisions, bool isFragment) => new()
    {
        IsFragment = isFragment,
        Events =
        [
            .. revisions.Select(static revision => new WatchEvent
            {
                IsDeletion = false,
                KeyValue = new KeyValue { Key = "k", Value = "v", CreateRevision = 1, ModRevision = revision, Version = 1, LeaseId = 0 },
            }),
        ],
    };

    /// <summary>A fake server whose only watch delivers these parts.</summary>
    private sealed class Parts(IReadOnlyList<WatchPart> parts) : ICalls
    {
        public TimeSpan CallTimeout => Generous;

        public Task<TResponse> Invoke<TRequest, TResponse>(
            UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken, TimeSpan? atMost = null)
            where TRequest : IMessage
            where TResponse : class, IMessage<TResponse> => throw new NotSupportedException();

        public async IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, [EnumeratorCancellation] CancellationToken cancellationToken)
        {
            foreach (var part in parts)
            {
                await Task.Yield();
                yield return part;
            }
        }

        public IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken) => throw new NotSupportedException();

        public void Dispose()
        {
        }
    }
}
