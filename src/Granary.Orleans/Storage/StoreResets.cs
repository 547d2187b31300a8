using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Granary.Client;
using Granary.Orleans.Internals;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Storage;

/// <summary>Drops what a silo has learned from a store that has been restored or replaced. It is thread-safe.</summary>
/// <remarks>
/// A grain has learned its state, and a part of Granary keeps what it knows together with the <see cref="StoreEpoch"/> in which it has
/// read that. The grains are deactivated first, so that no part of the next epoch meets one with the old state or an old token.
/// </remarks>
internal sealed partial class StoreResets
{
    private static readonly DeactivationReason Reason = new(DeactivationReasonCode.ApplicationRequested, "Its state may be outdated.");

    private readonly IServiceProvider _services;
    private readonly ILogger _logger;
    private readonly Lock _gate = new();
    private StoreEpoch _epoch;

    public StoreResets(IServiceProvider services, ILogger<StoreResets> logger)
    {
        (_services, _logger) = (services, logger);
        _epoch = new StoreEpoch(this);
    }

    /// <summary>It waits while a reset deactivates the grains.</summary>
    public StoreEpoch Epoch
    {
        get
        {
            lock (_gate)
            {
                return _epoch;
            }
        }
    }

    public IEnumerable<KeyValuePair<GrainId, IGrainContext>> Activations =>
        (IEnumerable<KeyValuePair<GrainId, IGrainContext>>)_services.GetRequiredService(Type.GetType(OrleansInternals.ActivationsType)!);

    public static void AddTo(IServiceCollection services)
    {
        OrleansInternals.Activations.Check(services);
        services.TryAddSingleton<StoreResets>();
    }

    public void DeactivateAll()
    {
        foreach (var (_, activation) in Activations.Where(static one => one.Value is not ISystemTarget))
        {
            activation.Deactivate(Reason);
        }
    }

    /// <summary>Begins the next epoch, unless this one has ended already.</summary>
    public void End(StoreEpoch epoch, CancellationTokenSource ending)
    {
        lock (_gate)
        {
            if (epoch == _epoch)
            {
                LogReset(_logger);
                ending.CancelAsync().Ignore();
                DeactivateAll();
                _epoch = new StoreEpoch(this);
            }
        }
    }

    [LoggerMessage(5, LogLevel.Warning, "The store was restored or replaced. This silo deactivates its grains, and rereads its queues.")]
    private static partial void LogReset(ILogger logger);
}

/// <summary>The time for which a silo has one store, whose revisions only rise. It is thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The source has no timer.")]
internal sealed class StoreEpoch(StoreResets resets)
{
    private readonly CancellationTokenSource _ending = new();
    private ulong _store;
    private long _revision;

    public CancellationToken Ended => _ending.Token;

    public bool HasEnded => _ending.IsCancellationRequested;

    /// <summary>Reads from the store of this epoch.</summary>
    /// <exception cref="StoreResetException">Another store has responded, or the epoch has ended.</exception>
    public async Task<RangeResult> Read(IGranaryClient client, KeyRange range, RangeOptions? options, CancellationToken cancellationToken)
    {
        var earlier = Volatile.Read(ref _revision);
        var read = await client.RangeAsync(range, options, cancellationToken);
        var store = Interlocked.CompareExchange(ref _store, read.ClusterId, 0);
        if ((store != 0 && read.ClusterId != 0 && store != read.ClusterId) || read.Revision < earlier)
        {
            resets.End(this, _ending);
        }

        Note(read.Revision);
        return HasEnded ? throw new StoreResetException("The store was restored or replaced.") : read;
    }

    /// <summary>Watches the changes after the revision of a read. The epoch ends with the watch if that finds another store.</summary>
    public async IAsyncEnumerable<WatchUpdate> Watch(
        IGranaryClient client, KeyRange range, long revision, bool excludesDeletions,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var options = WatchOptions.After(revision, Volatile.Read(ref _store)) with { ExcludeDeletions = excludesDeletions };
        await using var updates = client.WatchAsync(range, options, cancellationToken).GetAsyncEnumerator(cancellationToken);
        while (await HasNext(updates))
        {
            Note(updates.Current.Revision);
            yield return updates.Current;
        }
    }

    private async ValueTask<bool> HasNext(IAsyncEnumerator<WatchUpdate> updates)
    {
        try
        {
            return await updates.MoveNextAsync();
        }
        catch (StoreResetException)
        {
            resets.End(this, _ending);
            throw;
        }
    }

    // A lower value that replaces a higher one only weakens the next comparison.
    private void Note(long revision) => Volatile.Write(ref _revision, Math.Max(Volatile.Read(ref _revision), revision));
}
