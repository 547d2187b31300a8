using Google.Protobuf;
using Grpc.Core;

namespace Granary.Cluster.Tests;

/// <summary>A watch of one key that does not reconnect, so that it fails if its member closes the connection.</summary>
internal sealed class OpenWatch(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call) : IDisposable
{
    public static Task<OpenWatch> Start(Server server, string key, Metadata? headers = null) => Start(server.Channel, key, headers);

    public static async Task<OpenWatch> Start(ChannelBase channel, string key, Metadata? headers = null)
    {
        var call = new Watch.WatchClient(channel).Watch(headers, deadline: DateTime.UtcNow.AddMinutes(5));
        await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8(key) } });
        var watch = new OpenWatch(call);
        Assert.True((await watch.Next()).Created);
        return watch;
    }

    public async Task<WatchResponse> Next()
    {
        Assert.True(await call.ResponseStream.MoveNext(TestContext.Current.CancellationToken));
        return call.ResponseStream.Current;
    }

    /// <summary>Returns the revisions of the next events, up to a given one.</summary>
    public async Task<List<long>> RevisionsThrough(long last)
    {
        var revisions = new List<long>();
        while (revisions.LastOrDefault() < last)
        {
            revisions.AddRange((await Next()).Events.Select(static change => change.Kv.ModRevision));
        }

        return revisions;
    }

    public void Dispose() => call.Dispose();
}
