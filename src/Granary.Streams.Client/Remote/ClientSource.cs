using Google.Protobuf;
using Granary.Client;
using Granary.Streams.Reading;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using KeyRange = Granary.Mvcc.Keys.KeyRange;
using KeyValue = Granary.Protos.KeyValue;

namespace Granary.Streams.Remote;

/// <summary>The changes of any Granary or etcd, read through watches.</summary>
internal sealed class ClientSource : IChangeSource
{
    private static readonly TimeSpan LongestProgressInterval = TimeSpan.FromSeconds(5);

    private readonly IGranaryClient _client;
    private readonly ReservedKeys _reserved;
    private readonly StreamRetries _retries;
    private readonly WatchFeeds _feeds;
    private volatile RangeState? _checkpoints;

    public ClientSource(
        IGranaryClient client, ReservedKeys reserved, IOptions<DurableSubscriptionOptions> options, ILogger<ClientSource> logger)
    {
        var interval = options.Value.CheckpointInterval;
        _client = client;
        _reserved = reserved;
        _retries = new StreamRetries(logger);
        _feeds = new WatchFeeds(
            ProgressCalls.AddTo(client, interval < LongestProgressInterval ? interval : LongestProgressInterval), reserved, _retries);
    }

    public long Revision => _feeds.Revision;

    public long CompactedRevision => _feeds.CompactedRevision;

    // A watch does not show which other keys have changed.
    public long LastUserRevision => Revision;

    /// <summary>Returns when <see cref="Find"/> has the checkpoints, and keeps them current until the token is canceled.</summary>
    public Task FollowCheckpoints(CancellationToken cancellationToken)
    {
        var loaded = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _ = Background.Run(Follow);
        return loaded.Task.WaitAsync(cancellationToken);

        async Task Follow()
        {
            for (var attempts = 1; !cancellationToken.IsCancellationRequested; attempts++)
            {
                try
                {
                    await foreach (var state in _client.FollowAsync(Client.KeyRange.Prefix(_reserved.Checkpoints), cancellationToken))
                    {
                        _checkpoints = state;
                        loaded.TrySetResult();
                    }
                }
                catch (Exception exception)
                {
                    await _retries.Wait(exception, attempts, CommitStream.OfPrefix(_reserved.Checkpoints), "this silo", cancellationToken);
                }
            }
        }
    }

    public IStreamCursor Open(KeyRange keys, long from, long? scanFrom = null, StreamItem? first = null, KeyRange? within = null) =>
        new FeedCursor(_feeds, keys, from, scanFrom, first, within);

    // The feed finds a key's events in a large commit quickly, so the question is not worth a request.
    public bool IsOnlyDeleted(ByteString key, long revision) => false;

    public KeyValue? Find(KeyRange key) => _checkpoints?.Pairs.GetValueOrDefault(Bytes.Of(key.Start))?.ToMessage();

    public async Task<(List<KeyValue> Pairs, long Revision)> ReadAll(KeyRange keys, CancellationToken cancellationToken)
    {
        var state = await _client.FollowAsync(Client.KeyRange.Of(keys.Start, keys.End), cancellationToken).FirstAsync(cancellationToken);
        return ([.. state.Pairs.Values.Select(static pair => pair.ToMessage())], state.Revision);
    }

    public async Task<List<KeyValue>> ReadKeys(KeyRange keys, long revision, int limit, CancellationToken cancellationToken)
    {
        try
        {
            var options = new RangeOptions { Revision = revision, Limit = limit, KeysOnly = true };
            var page = await _client.RangeAsync(Client.KeyRange.Of(keys.Start, keys.End), options, cancellationToken);
            return [.. page.KeyValues.Select(static pair => pair.ToMessage())];
        }
        catch (CompactedException) when (revision > 0)
        {
            // The error does not name the oldest revision.
            return await ReadKeys(keys, revision: 0, limit, cancellationToken);
        }
    }
}
