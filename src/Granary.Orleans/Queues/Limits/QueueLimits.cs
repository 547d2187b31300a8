using System.Collections.Concurrent;
using Granary.Client;
using Grpc.Core;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Limits;

/// <summary>A provider's limits: that of each queue, and the shares of the store that queues and scheduled items may fill.</summary>
internal sealed class QueueLimits
{
    // With it, handlers can fill two thirds of the quota, and outside producers half of it, or a quarter with one namespace.
    private const int QuotaPerLimit = 6;

    // Scheduled items take up to a third of the quota, out of the same two thirds.
    private const int QuotaPerScheduleLimit = 3;

    // The history can fill the quota until it is compacted, so some producers are admitted even if the store seems full.
    private const int QuotaPerSmallestLimit = 64;
    private const long DefaultQuotaBytes = 2L << 30;
    private const string RefusalMark = "Granary.QueueRefusal";

    private static readonly RangeOptions KeysOnly = new() { KeysOnly = true };

    private readonly ConcurrentDictionary<int, BacklogLimit> _ofQueues = new();
    private readonly QueueServices _services;
    private readonly BacklogLimit _ofStore;
    private readonly ScheduleLimit _ofSchedule;

    public QueueLimits(QueueServices services)
    {
        _services = services;
        _ofStore = new BacklogLimit(MeasureStore);
        _ofSchedule = new ScheduleLimit(MeasureSchedule);
    }

    // For a store that does not report its quota. A user who has raised the queues' own limit has presumably raised the quota too.
    private double AssumedQuotaBytes =>
        Math.Max(DefaultQuotaBytes, (double)QuotaPerLimit * _services.Options.QueueCount * _services.Options.MaxBacklogBytes);

    /// <summary>Whether the exception is one of these refusals. It may have come from another silo.</summary>
    public static bool IsRefusal(GranaryException exception) => exception.Data.Contains(RefusalMark);

    /// <summary>Counts an entry and returns null, or returns the exception that refuses it.</summary>
    public async ValueTask<GranaryException?> TryAdmit(int queue, StreamId stream, Charge charge, int depth)
    {
        if (await TryAdmitToQueue(queue, stream, charge, depth) is { } refusal)
        {
            return refusal;
        }

        return await _ofStore.TryAdmit(charge, depth) is { } full ? StoreRefusal(stream, full) : null;
    }

    /// <summary>The same for scheduled items that are due.</summary>
    public async ValueTask<GranaryException?> TryAdmitDue(int queue, StreamId stream, Charge charge) =>
        await TryAdmitToQueue(queue, stream, charge, depth: 0)
            ?? (await _ofStore.TryAdmitDue(charge) is { } full ? StoreRefusal(stream, full) : null);

    /// <summary>The same for an entry that replaces a dead letter, and so needs no further space in the store.</summary>
    public async ValueTask<GranaryException?> TryAdmitToQueue(int queue, StreamId stream, Charge charge, int depth)
    {
        var limit = _ofQueues.GetOrAdd(queue, static (queue, limits) => new BacklogLimit(() => limits.MeasureQueue(queue)), this);
        if (await limit.TryAdmit(charge, depth) is not { } full)
        {
            return null;
        }

        return Refuse(
            $"The stream {stream} in '{_services.Name}' has {full.BytesOfStream} undelivered bytes, and its queue {queue} has " +
            $"{full.Bytes}. Try again later, look for a slow, failing or absent subscriber, or raise " +
            $"GranaryQueueOptions.MaxBacklogBytes, which is {full.Limit}.");
    }

    /// <summary>The same for a dead letter.</summary>
    public async ValueTask<GranaryException?> TryAdmitDeadLetter(StreamId stream, Charge charge) =>
        await _ofStore.TryAdmitDeadLetter(charge) is { } full ? StoreRefusal(stream, full) : null;

    /// <summary>Counts the bytes by which a write increases the scheduled items.</summary>
    /// <exception cref="GranaryException">They are at their limit.</exception>
    public async ValueTask AdmitScheduled(long addedBytes, int depth)
    {
        if (addedBytes > 0 && await _ofSchedule.TryAdmit(addedBytes, isOfHandler: depth > 0) is { } full)
        {
            _services.Metrics.CountRejection(_services.Name);
            throw Refuse(
                $"Scheduled items have {full.Bytes} bytes, and their limit is {full.Limit}. They must leave the rest of the store's " +
                "quota to grain state and queues. Try again when some have been handled, cancel some, schedule references to large " +
                "data, or raise Granary:QuotaBackendBytes (--quota-backend-bytes).");
        }
    }

    private static GranaryException Refuse(string message)
    {
        var refusal = new GranaryException(message, StatusCode.ResourceExhausted, mayHaveHappened: false);
        refusal.Data[RefusalMark] = true;
        return refusal;
    }

    private GranaryException StoreRefusal(StreamId stream, Refusal full) => Refuse(
        $"Undelivered items and dead letters have {full.Bytes} bytes, of which the stream {stream} in '{_services.Name}' has " +
        $"{full.BytesOfStream}. They must leave the rest of the store's quota to grain state. Try again later, look for a slow, " +
        "failing or absent subscriber, redeliver or delete dead letters, or raise Granary:QuotaBackendBytes (--quota-backend-bytes).");

    private async Task<Measurement> MeasureQueue(int queue)
    {
        var limit = _services.Options.MaxBacklogBytes;
        return new Measurement(await UsageOf(_services.Keys.EntriesOf(queue)), limit, limit);
    }

    private async Task<Measurement> MeasureStore()
    {
        var usage = await UsageOf(_services.Keys.OfService);
        var status = await TryGetStatus();
        if (status is { QuotaBytes: < 0 })
        {
            return new Measurement(usage, long.MaxValue, long.MaxValue);
        }

        if (status is not { QuotaBytes: > 0 })
        {
            var assumed = (long)(AssumedQuotaBytes / QuotaPerLimit);
            return new Measurement(usage, assumed, assumed);
        }

        // Scheduled items reduce the limit. They are measured only if the backlog is large enough for both to exceed their share.
        var mayExceedShare = usage.Bytes > status.QuotaBytes / QuotaPerScheduleLimit;
        var scheduledBytes = mayExceedShare ? await ScheduleLimit.Sum(_services.Client, _services.Keys.TimesOfService) : 0;
        var limit = Math.Max(status.QuotaBytes - (scheduledBytes * 3 / 2), status.QuotaBytes / 2) / QuotaPerLimit;

        // Where the grains' state takes most of the quota, outside producers must also leave a part of the rest.
        var availableBytes = status.QuotaBytes - status.DatabaseBytesInUse + usage.Bytes;
        return new Measurement(usage, limit, Math.Clamp(availableBytes / 3, status.QuotaBytes / QuotaPerSmallestLimit, limit));
    }

    private async Task<(long Bytes, long Limit)> MeasureSchedule()
    {
        var status = await TryGetStatus();
        if (status is { QuotaBytes: < 0 })
        {
            return (0, long.MaxValue);
        }

        var limit = (status is { QuotaBytes: > 0 } ? status.QuotaBytes : (long)AssumedQuotaBytes) / QuotaPerScheduleLimit;
        if (status is { DatabaseBytesInUse: > 0 and var allBytes } && allBytes < limit / 4)
        {
            // The whole store is far from the limit, which saves reading a key of each item.
            return (allBytes, limit);
        }

        var queuedBytes = (await UsageOf(_services.Keys.OfService)).Bytes;
        return (await ScheduleLimit.Sum(_services.Client, _services.Keys.TimesOfService), Math.Clamp((2 * limit) - queuedBytes, 0, limit));
    }

    private async Task<ServerStatus?> TryGetStatus()
    {
        try
        {
            return await _services.Client.GetStatusAsync();
        }
        catch (GranaryException exception) when (!StartRetries.IsOutage(exception))
        {
            // A server may reserve its status for the root user.
            return null;
        }
    }

    private async Task<BacklogUsage> UsageOf(KeyRange keys)
    {
        var usage = new BacklogUsage();
        foreach (var stored in (await _services.Client.RangeAsync(keys, KeysOnly)).KeyValues)
        {
            if (QueueKeys.IsDeadLetter(stored.Key))
            {
                usage.AddDeadLetter(Charge.Of(stored.Key));
            }
            else
            {
                usage.Add(Charge.Of(stored.Key));
            }
        }

        return usage;
    }
}
