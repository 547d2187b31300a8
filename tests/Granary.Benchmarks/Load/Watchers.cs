using Google.Protobuf;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Benchmarks.Load;

/// <summary>Creates many watchers, each of one key, on streams of one connection.</summary>
internal static class Watchers
{
    public static async Task<List<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>>> Open(
        Connection connection, int streams, int perStream, Func<int, ByteString> key, CancellationToken cancellationToken)
    {
        var open = new List<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>>();
        foreach (var some in Enumerable.Range(0, streams).Chunk(100))
        {
            open.AddRange(await Task.WhenAll(some.Select(async stream =>
            {
                var call = connection.Watch.Watch(cancellationToken: cancellationToken);
                for (var i = 0; i < perStream; i++)
                {
                    var create = new WatchCreateRequest { Key = key((stream * perStream) + i) };
                    await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, cancellationToken);
                    if (!await call.ResponseStream.MoveNext(cancellationToken) || !call.ResponseStream.Current.Created)
                    {
                        throw new InvalidOperationException("A watcher was not created.");
                    }
                }

                return call;
            })));
        }

        return open;
    }
}
