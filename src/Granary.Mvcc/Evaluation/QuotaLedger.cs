using System.Runtime.InteropServices;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Limits;
using Granary.Protos;
using Granary.Protos.Admin;

namespace Granary.Mvcc.Evaluation;

/// <summary>Checks the requests of one batch against the quotas, and records what the batch adds to each.</summary>
/// <remarks>
/// Only growth is checked, in keys and in bytes separately, so a deletion or a smaller value passes even above the quota. Other ranges may write to the same
/// prefix concurrently, so the sequencer repeats the check with <see cref="Fits"/>. A bulk deletion counts as nothing until its cleanup has removed the keys.
/// </remarks>
public sealed class QuotaLedger(IKeyspaceView view)
{
    private readonly LimitSet _limits = view.Limits;

    // Both by position in the limit set.
    private readonly Dictionary<int, DataSize> _request = [];
    private readonly Dictionary<int, Entry> _batch = [];
    private bool _hasBulkDeletion;

    /// <summary>Accounts for the effects of one request.</summary>
    /// <exception cref="EtcdException">The request would exceed a quota. Nothing is recorded.</exception>
    /// <exception cref="RetryException">The request must be retried. Nothing is recorded.</exception>
    public void Add(List<Effect> effects)
    {
        _request.Clear();
        foreach (var effect in effects)
        {
            if (effect.Bulk is null)
            {
                var change = DataSize.OfChange(SizeOf(effect.Previous), effect.IsDelete ? 0 : SizeOf(effect.KeyValue));
                for (var quota = _limits.QuotaOf(effect.KeyValue.Key.Span); quota >= 0; quota = _limits.ParentOf(quota))
                {
                    CollectionsMarshal.GetValueRefOrAddDefault(_request, quota, out _) += change;
                }
            }
        }

        foreach (var (quota, change) in _request)
        {
            Check(_limits.Quotas[quota], _batch.GetValueOrDefault(quota).Net, change);
        }

        _hasBulkDeletion |= effects.Exists(static effect => effect.Bulk is not null);
        foreach (var (quota, change) in _request)
        {
            ref var entry = ref CollectionsMarshal.GetValueRefOrAddDefault(_batch, quota, out _);
            entry.Net += change;
            entry.PeakKeys = GrowsKeys(_limits.Quotas[quota], change) ? Math.Max(entry.PeakKeys ?? long.MinValue, entry.Net.Keys) : entry.PeakKeys;
            entry.PeakBytes = GrowsBytes(_limits.Quotas[quota], change) ? Math.Max(entry.PeakBytes ?? long.MinValue, entry.Net.Bytes) : entry.PeakBytes;
        }
    }

    /// <summary>The batch's net change of each quota's usage.</summary>
    public IEnumerable<(Limit Quota, DataSize Change)> Changes => _batch.Select(entry => (_limits.Quotas[entry.Key], entry.Value.Net));

    /// <summary>Whether every request of the batch still passes if the batch starts from another usage.</summary>
    /// <param name="usageOf">Returns a quota's usage, or null if it is unknown.</param>
    public bool Fits(Func<Limit, DataSize?> usageOf)
    {
        foreach (var (position, entry) in _batch)
        {
            var quota = _limits.Quotas[position];
            if ((entry.PeakKeys ?? entry.PeakBytes) is not null
                && (usageOf(quota) is not { } usage || usage.Keys + entry.PeakKeys > quota.MaxKeys || usage.Bytes + entry.PeakBytes > quota.MaxBytes))
            {
                return false;
            }
        }

        return true;
    }

    private static long SizeOf(KeyValue? keyValue) => keyValue is null ? 0 : keyValue.Key.Length + keyValue.Value.Length;

    private static bool GrowsKeys(Limit quota, DataSize change) => quota.MaxKeys > 0 && change.Keys > 0;

    private static bool GrowsBytes(Limit quota, DataSize change) => quota.MaxBytes > 0 && change.Bytes > 0;

    private void Check(Limit quota, DataSize earlier, DataSize change)
    {
        if (!GrowsKeys(quota, change) && !GrowsBytes(quota, change))
        {
            return;
        }

        var usage = view.UsageOf(quota.Prefix) ?? throw new RetryException(RetryReason.UsagePending);
        var after = usage.Size + earlier + change;
        var error = GrowsKeys(quota, change) && after.Keys > quota.MaxKeys ? LimitErrors.Exceeded(quota, quota.MaxKeys, "keys")
            : GrowsBytes(quota, change) && after.Bytes > quota.MaxBytes ? LimitErrors.Exceeded(quota, quota.MaxBytes, "bytes")
            : null;
        if (error is not null)
        {
            throw usage.IsShrinking || _hasBulkDeletion ? new RetryException(RetryReason.UsagePending) : new EtcdException(error);
        }
    }

    // A peak is the highest net change after any request that grew that figure; null if none did.
    private record struct Entry(DataSize Net, long? PeakKeys, long? PeakBytes);
}
