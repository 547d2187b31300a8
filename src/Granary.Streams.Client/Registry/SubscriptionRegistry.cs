using System.Text.Json;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Streams.Reading;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;
using static Granary.Streams.Registry.Operations;

namespace Granary.Streams.Registry;

/// <summary>Stores explicit subscriptions, one key each.</summary>
internal sealed partial class SubscriptionRegistry(IStreamStore store, ILogger<SubscriptionRegistry> logger)
{
    public ReservedKeys Keys => store.Keys;

    /// <summary>Stores a new subscription, and returns its epoch.</summary>
    public async Task<long> Add(Subscription subscription, long? start) =>
        (await store.Execute(Write(subscription, start))).Header.Revision;

    /// <summary>Starts a new epoch at a revision, and returns the epoch. Returns null if the subscription does not exist.</summary>
    public async Task<long?> Restart(Subscription subscription, long start)
    {
        var request = new TxnRequest { Compare = { IsMissing(KeyOf(subscription)) }, Failure = { Write(subscription, start) } };
        var response = await store.Txn(request, CancellationToken.None);
        return response.Succeeded ? null : response.Header.Revision;
    }

    /// <summary>The empty value distinguishes this from a deletion by another client, such as that of all keys.</summary>
    public async Task Remove(Subscription subscription)
    {
        await store.Execute(Put(KeyOf(subscription), []));
        await store.Execute(Delete(KeyOf(subscription)));
    }

    /// <summary>Stores subscriptions again that another client has deleted.</summary>
    public Task Restore(IEnumerable<Subscription> subscriptions, CancellationToken cancellationToken)
    {
        var writes = subscriptions.Select(one =>
            new RequestOp { RequestTxn = new() { Compare = { IsMissing(KeyOf(one)) }, Success = { Write(one, one.Start) } } });
        return store.Txn(new TxnRequest { Success = { writes } }, cancellationToken);
    }

    /// <summary>Makes all silos report a reset of the store to the subscriptions that exist by now.</summary>
    public Task RecordReset(CancellationToken cancellationToken) => store.Execute(Put(Only(Keys.Reset), []), cancellationToken);

    /// <summary>Records the reset that has raised the store to a revision, unless a silo has done so.</summary>
    public Task RecordReset(long revision, CancellationToken cancellationToken) => store.Txn(
        new TxnRequest { Compare = { IsOlderThan(Only(Keys.Reset), revision) }, Success = { Put(Only(Keys.Reset), []) } },
        cancellationToken);

    /// <summary>Returns the current epoch of a subscription, or null if it does not exist.</summary>
    public async Task<long?> FindEpoch(Subscription subscription) => (await Read(KeyOf(subscription))).FirstOrDefault()?.Epoch;

    public Task<IEnumerable<Subscription>> List(GrainId grain, StreamId stream) => Read(ReservedKeys.Under(PrefixOf(grain, stream)));

    /// <summary>Returns null if the key-value is not a subscription, which another client of the store can cause.</summary>
    public Subscription? Parse(KeyValue pair)
    {
        if (pair.Value.IsEmpty)
        {
            return null;
        }

        try
        {
            var stored = JsonSerializer.Deserialize(pair.Value.Span, RegistryJson.Default.StoredSubscription)
                ?? throw new JsonException("The value is null.");
            ArgumentException.ThrowIfNullOrEmpty(stored.GrainType);
            var subscription = new Subscription(
                stored.Id,
                GrainId.Create(GrainType.Create(stored.GrainType), new IdSpan(stored.GrainKey)),
                stored.IsPrefix ? CommitStream.OfPrefix(stored.Key) : CommitStream.OfKey(stored.Key),
                pair.ModRevision,
                Math.Max(1, stored.Start ?? pair.ModRevision + 1));
            return KeyOf(subscription).Start == pair.Key ? subscription : throw new JsonException("The value belongs to another key.");
        }
        catch (Exception exception) when (exception is JsonException or ArgumentException)
        {
            LogInvalid(logger, pair.Key.ToStringUtf8(), exception.Message);
            return null;
        }
    }

    private async Task<IEnumerable<Subscription>> Read(KeyRange keys) =>
        (await store.Execute(Get(keys))).Responses[0].ResponseRange.Kvs.Select(Parse).OfType<Subscription>();

    private RequestOp Write(Subscription subscription, long? start)
    {
        var (id, grain, stream, _, _) = subscription;
        var stored = new StoredSubscription(
            id, grain.Type.ToString()!, grain.Key.AsSpan().ToArray(), stream.Key.ToArray(), CommitStream.IsOfPrefix(stream), start);
        return Put(KeyOf(subscription), JsonSerializer.SerializeToUtf8Bytes(stored, RegistryJson.Default.StoredSubscription));
    }

    private KeyRange KeyOf(Subscription one) => Only($"{PrefixOf(one.Grain, one.Stream)}{one.Id:N}");

    private string PrefixOf(GrainId grain, StreamId stream) =>
        $"{PartitionId.OfExplicit(grain).PrefixIn(Keys)}{Subscription.Hash(grain, stream):N}/";

    [LoggerMessage(1, LogLevel.Warning, "Ignoring the key {Key}, which is not a valid stream subscription; delete it. {Reason}")]
    private static partial void LogInvalid(ILogger logger, string key, string reason);
}
