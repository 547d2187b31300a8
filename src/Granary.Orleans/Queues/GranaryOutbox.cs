using System.Diagnostics.CodeAnalysis;
using Granary.Orleans.Queues.Scheduling;
using Orleans.Streams;

namespace Granary.Orleans;

/// <summary>
/// Publishes items to queue streams together with a grain's state. The grain's next <c>WriteStateAsync</c> or <c>ClearStateAsync</c> on
/// Granary's grain storage stores both, or neither. A grain gets its outbox as a parameter of its constructor.
/// </summary>
/// <remarks>
/// <para>
/// A call that throws before its items are stored ends the activation, so that neither they nor its changes are stored later. If it
/// catches the failure of a write, the items stay with that state. Writing it again stores them once, and reading it discards them together
/// with the unsaved changes.
/// </para>
/// <para>A unit test passes a <see cref="Testing.TestOutbox"/>.</para>
/// </remarks>
[SuppressMessage("Design", "CA1063", Justification = "Only this package derives from it, and it has no unmanaged resources.")]
public abstract class GranaryOutbox : IDisposable
{
    private protected GranaryOutbox()
    {
    }

    /// <summary>The number of items and cancellations that wait for a write.</summary>
    public int Count => StagedCount;

    private protected abstract int StagedCount { get; }

    /// <summary>Stages an item as it is now. It follows the items that the grain has published to the stream before the write.</summary>
    /// <exception cref="ArgumentException">The stream is not a queue stream of Granary.</exception>
    /// <exception cref="InvalidOperationException">
    /// The staged items would exceed 256 KiB or 20 streams, or no write of this kind of grain can publish them with its change.
    /// </exception>
    public void Add<T>(IAsyncStream<T> stream, T item)
    {
        ArgumentNullException.ThrowIfNull(stream);
        Stage(stream, item, schedule: null);
    }

    /// <summary>Stages an item that is published at a later time, by the silo's <see cref="TimeProvider"/>, and never before.</summary>
    /// <inheritdoc cref="GranaryScheduler.ScheduleAsync" path="/param[@name!='cancellationToken']"/>
    /// <exception cref="ArgumentException">The stream is not a queue stream of Granary, or the ID is empty or too long.</exception>
    /// <exception cref="InvalidOperationException">As for <see cref="Add"/>. One write can schedule or cancel 20 items.</exception>
    public void Schedule<T>(IAsyncStream<T> stream, T item, DateTimeOffset dueAt, string? id = null)
    {
        ArgumentNullException.ThrowIfNull(stream);
        Stage(stream, item, DueTime.At(dueAt, id));
    }

    /// <summary>Stages the cancellation of a stream's scheduled item. An item that has fallen due arrives nevertheless.</summary>
    /// <inheritdoc cref="Schedule" path="/exception"/>
    public void Cancel<T>(IAsyncStream<T> stream, string id)
    {
        ArgumentNullException.ThrowIfNull(stream);
        Stage(stream, item: default, DueTime.Never(id));
    }

    /// <summary>Discards the staged items.</summary>
    public void Clear() => Discard();

    /// <summary>Orleans calls this when the grain is deactivated. It warns of items that no write has tried to store.</summary>
    public void Dispose()
    {
        OnDisposed();
        GC.SuppressFinalize(this);
    }

    private protected abstract void Stage<T>(IAsyncStream<T> stream, T? item, DueTime? schedule);

    private protected abstract void Discard();

    private protected virtual void OnDisposed()
    {
    }
}
