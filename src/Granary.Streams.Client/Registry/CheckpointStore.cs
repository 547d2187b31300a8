using System.Globalization;
using System.Text.Json;
using Granary.Mvcc.Keys;
using Granary.Platform;
using Granary.Protos;
using Granary.Streams.Reading;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;
using static Granary.Streams.Registry.Operations;

namespace Granary.Streams.Registry;

/// <summary>Stores the checkpoints of partitions. It reads them from the source, because an outdated one is still correct.</summary>
internal sealed partial class CheckpointStore(IStreamStore store, IChangeSource source, ILogger<CheckpointStore> logger)
{
    // Each attempt has already waited for a leader until its timeout.
    private static readonly Backoff StartDelays = new(TimeSpan.FromMilliseconds(20), TimeSpan.FromMilliseconds(20));

    /// <summary>Returns a partition's checkpoint, or null if it has no valid one.</summary>
    public Checkpoint? Load(PartitionId partition)
    {
        try
        {
            return source.Find(KeyOf(partition)) is { } pair ? Checkpoint.Parse(pair) : null;
        }
        catch (JsonException exception)
        {
            LogInvalid(logger, partition, exception.Message);
            return null;
        }
    }

    public bool Exists(PartitionId partition) => source.Find(KeyOf(partition)) is not null;

    /// <summary>Writes checkpoints in one txn. Null deletes a checkpoint, unless its partition may have a subscription by then.</summary>
    /// <param name="registryRevision">The caller knows all changes of the subscriptions before this revision.</param>
    public Task Save(
        IEnumerable<(PartitionId Partition, Checkpoint? Checkpoint)> checkpoints,
        long registryRevision,
        CancellationToken cancellationToken)
    {
        var request = new TxnRequest();
        foreach (var (partition, checkpoint) in checkpoints)
        {
            request.Success.Add(checkpoint is null
                ? DeleteIfUnused(partition, registryRevision)
                : Put(KeyOf(partition), JsonSerializer.SerializeToUtf8Bytes(checkpoint, RegistryJson.Default.Checkpoint)));
        }

        return store.Txn(request, cancellationToken);
    }

    /// <summary>Returns the first revision of an implicit subscription: the one after the first call of this method on any silo.</summary>
    /// <remarks>A silo's start depends on it, so it waits for the store until the token is canceled.</remarks>
    /// <exception cref="OrleansConfigurationException">It is new, and would deliver only some of its predecessor's keys.</exception>
    public async Task<long> StartOf(ImplicitBinding binding, CancellationToken cancellationToken)
    {
        var marker = MarkerOf(binding.Partition(0));
        KeyRange[] keys = [marker, MarkerOf(binding.Predecessor.Partition(0)), Only(binding.Predecessor.DeliveredKey)];
        return await StartDelays.Retry<long, TimeoutException>(FindOrWrite, Report, TimeProvider.System, cancellationToken);

        async Task<long> FindOrWrite()
        {
            var found = source.Find(marker) is null ? await Execute([.. keys.Select(Get)]) : Array.ConvertAll(keys, source.Find);
            var inherited = InheritedPosition(marker: found[1], delivered: found[2]);
            if (found[0] is null && inherited is not null && !binding.IsPaired)
            {
                throw binding.Predecessor.NeedsPair();
            }

            var own = found[0] ?? (await Execute(Put(marker, []), Get(marker)))[1]!;
            return Math.Min(own.CreateRevision, inherited ?? long.MaxValue) + 1;
        }

        async Task<KeyValue?[]> Execute(params RequestOp[] operations)
        {
            var response = await store.Txn(new TxnRequest { Success = { operations } }, cancellationToken);
            return [.. response.Responses.Select(static one => one.ResponseRange?.Kvs.SingleOrDefault())];
        }

        bool Report(TimeoutException timeout)
        {
            LogWaiting(logger);
            return true;
        }
    }

    /// <summary>Logs each predecessor that no binding continues. It cannot refuse, because another silo may have the class.</summary>
    public async Task ReportAbandoned(IEnumerable<ImplicitBinding> bindings, CancellationToken cancellationToken)
    {
        var (markers, _) = await source.ReadAll(ReservedKeys.Under(store.Keys.ImplicitStarts), cancellationToken);
        var continued = bindings.Select(binding => MarkerOf(binding.Predecessor.Partition(0)).Start);
        var others = markers.Select(static marker => marker.Key).Except(continued).Select(static key => key.ToStringUtf8());
        foreach (var key in others.Where(PredecessorSubscription.HasKey))
        {
            LogAbandoned(logger, key);
        }
    }

    // A predecessor may still be delivering and advancing its position. That only makes both deliver the same changes.
    private static long? InheritedPosition(KeyValue? marker, KeyValue? delivered) =>
        delivered is not null && long.TryParse(delivered.Value.Span, NumberStyles.None, CultureInfo.InvariantCulture, out var revision)
            ? Math.Min(revision, marker?.CreateRevision ?? revision)
            : marker?.CreateRevision;

    // A partition without subscriptions can still have keys: an unsubscription empties its key before it deletes it.
    private RequestOp DeleteIfUnused(PartitionId partition, long registryRevision) => new()
    {
        RequestTxn = new TxnRequest
        {
            Compare = { IsOlderThan(ReservedKeys.Under(partition.PrefixIn(store.Keys)), registryRevision) },
            Success = { Delete(KeyOf(partition)) },
        },
    };

    private KeyRange MarkerOf(PartitionId partition) => Only(store.Keys.ImplicitStarts + partition.Source);

    private KeyRange KeyOf(PartitionId partition) => Only(store.Keys.Checkpoints + partition);

    [LoggerMessage(1, LogLevel.Warning, "The stream checkpoint {Partition} is invalid; delivering from the subscriptions' start. {Reason}")]
    private static partial void LogInvalid(ILogger logger, PartitionId partition, string reason);

    [LoggerMessage(2, LogLevel.Warning, "The silo waits for its store: it needs a leader to record where an implicit subscription starts.")]
    private static partial void LogWaiting(ILogger logger);

    [LoggerMessage(
        3,
        LogLevel.Warning,
        "No grain class of this silo continues the [ImplicitGranarySubscription] that the key {Key} records, so it gets no changes. " +
        "The class needs its old name, a key interface such as IGrainWithStringKey, and [ImplicitStreamSubscription] for both " +
        "CommitStream.KeysUnder and PrefixesUnder with the old prefix. If the subscription is obsolete, delete that key.")]
    private static partial void LogAbandoned(ILogger logger, string key);
}
