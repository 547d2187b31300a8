using Granary.Client;
using Granary.Orleans.Queues;
using Granary.Orleans.Queues.Scheduling;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans;

/// <summary>
/// Publishes items to queue streams at a later time. It is a service of silos and Orleans clients. For an item that belongs to a change of
/// state, use <see cref="GranaryOutbox.Schedule"/>.
/// </summary>
public sealed class GranaryScheduler
{
    private readonly IServiceProvider _services;

    internal GranaryScheduler(IServiceProvider services) => _services = services;

    /// <summary>Stores an item that is published when it is due by the silo's <see cref="TimeProvider"/>, and never before.</summary>
    /// <param name="stream">A stream of Granary's queues.</param>
    /// <param name="item">The item, as it is now.</param>
    /// <param name="dueAt">The time. If it has passed, the item is published immediately.</param>
    /// <param name="id">Up to 256 characters, by which it can be canceled. It replaces the stream's waiting item with this ID.</param>
    /// <param name="cancellationToken">A token that cancels the call, which may still take effect.</param>
    /// <exception cref="ArgumentException">The stream is not a queue stream of Granary, or the item or the ID is not valid.</exception>
    /// <exception cref="GranaryException">
    /// The scheduled items are at their limit, or the store has failed. With an ID, the call can be repeated until the item is due.
    /// </exception>
    public async Task ScheduleAsync<T>(
        IAsyncStream<T> stream, T item, DateTimeOffset dueAt, string? id = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(stream);
        var queues = QueueServices.Of(stream, _services);
        var due = DueTime.At(dueAt, id);
        var message = queues.NewMessage(stream.StreamId, [item], RequestContext.Entries.ToDictionary());
        using var span = QueueSpans.StartSend(queues.Name, stream.StreamId, count: 1);
        var change = queues.Scheduled.ChangeOf(stream.StreamId, QueueSpans.WithTrace(message), due);
        var prepared = await queues.Scheduled.Prepare(change, position: 0, cancellationToken);
        await prepared.Complete((await queues.Write(prepared.Write, cancellationToken)).Revision);
    }

    /// <summary>Lists the waiting items of some streams, in no order. It reads all items of the provider.</summary>
    /// <param name="streamNamespace">The namespace of the streams; null for all.</param>
    /// <param name="keyPrefix">What their keys start with.</param>
    /// <param name="provider">The name of the queue provider.</param>
    /// <param name="cancellationToken">A token that cancels the enumeration.</param>
    /// <exception cref="ArgumentException">There is no such provider.</exception>
    public IAsyncEnumerable<ScheduledItem> ListAsync(
        string? streamNamespace = null, string keyPrefix = "", string provider = GranaryQueueStreams.ProviderName,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(keyPrefix);
        var queues = _services.GetKeyedService<QueueServices>(provider)
            ?? throw new ArgumentException($"'{provider}' is no provider of Granary's queues.", nameof(provider));
        return queues.Scheduled.ReadAll(cancellationToken)
            .Where(item => streamNamespace is null || (item.Entry.Stream.GetNamespace() ?? "") == streamNamespace)
            .Where(item => item.Entry.Stream.GetKeyAsString().StartsWith(keyPrefix, StringComparison.Ordinal))
            .Select(item => new ScheduledItem(item.Stored.Key, item.Entry, queues.Serializer));
    }

    /// <summary>Counts the items that <see cref="ListAsync"/> returns.</summary>
    /// <inheritdoc cref="ListAsync"/>
    public Task<long> CountAsync(
        string? streamNamespace = null, string keyPrefix = "", string provider = GranaryQueueStreams.ProviderName,
        CancellationToken cancellationToken = default) =>
        ListAsync(streamNamespace, keyPrefix, provider, cancellationToken).LongCountAsync(cancellationToken).AsTask();

    /// <summary>Cancels a stream's scheduled item. Returns false if none with this ID is waiting, as when it has fallen due.</summary>
    /// <exception cref="ArgumentException">The stream is not a queue stream of Granary, or the ID is empty or too long.</exception>
    /// <exception cref="GranaryException">The store has failed.</exception>
    public async Task<bool> CancelAsync<T>(IAsyncStream<T> stream, string id, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(stream);
        var queues = QueueServices.Of(stream, _services);
        var change = queues.Scheduled.ChangeOf(stream.StreamId, message: null, DueTime.Never(id));
        var prepared = await queues.Scheduled.Prepare(change, position: 0, cancellationToken);
        var written = await queues.Txn(prepared.Write, cancellationToken);
        await prepared.Complete(written.Revision);
        return written.Results[0].Delete!.Deleted > 0;
    }
}
