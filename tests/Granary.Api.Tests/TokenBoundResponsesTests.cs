using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Pipeline;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Protos.Concurrency;

namespace Granary.Api.Tests;

/// <summary>Where a stream ends once its token is invalid.</summary>
public sealed class TokenBoundResponsesTests
{
    [Fact]
    public async Task A_fragmented_response_is_completed_and_no_later_data_is_sent()
    {
        var (sent, isTrusted) = (new Sent(), true);
        var stream = new TokenBoundResponses(sent, () => isTrusted);
        await Write(Change(5, isFragment: true));
        isTrusted = false;
        await Write(Change(5));
        await Assert.ThrowsAsync<EtcdException>(() => Write(Change(8)));
        await Assert.ThrowsAsync<EtcdException>(() => Write(new LeaderResponse()));
        Assert.Equal([Change(5, isFragment: true), Change(5), new WatchResponse { Header = new() { Revision = 7 }, WatchId = 1 }], sent);

        Task Write(IMessage response) => stream.Write(response, flush: true, TestContext.Current.CancellationToken);
    }

    private static WatchResponse Change(long revision, bool isFragment = false) => new()
    {
        Header = new ResponseHeader { Revision = 20 },
        WatchId = 1,
        Fragment = isFragment,
        Events = { new Event { Kv = new KeyValue { ModRevision = revision } } },
    };

    private sealed class Sent : List<IMessage>, IResponseStream<IMessage>
    {
        public Task Write(IMessage response, bool flush, CancellationToken cancellationToken)
        {
            Add(response);
            return Task.CompletedTask;
        }
    }
}
