using System.Threading.Channels;
using Granary.Client;
using Microsoft.Extensions.Logging;

namespace Granary.Orleans.Queues;

/// <summary>Reads the entries of one queue in the order of their revisions: first the stored ones, and then each new one.</summary>
internal sealed partial class QueueFeed(QueueServices services, int queue)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    // The producers' limit on the backlog bounds it.
    private readonly Channel<KeyValue> _entries = Channel.CreateUnbounded<KeyValue>(new() { SingleWriter = true });
    private readonly KeyRange _keys = services.Keys.EntriesOf(queue);

    // All entries up to this one have been read.
    private long _revision;

    public ChannelReader<KeyValue> Entries => _entries.Reader;

    public async Task Run(CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                await List(cancellationToken);
                var options = new WatchOptions { StartRevision = _revision + 1, ExcludeDeletions = true };
                await foreach (var update in services.Client.WatchAsync(_keys, options, cancellationToken))
                {
                    Add(update.Events.Select(static change => change.KeyValue), update.Revision);
                }
            }
            catch (CompactedException)
            {
                // An entry exists until it is delivered, so the next list has it.
            }
            catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
            {
                _revision = exception is StoreResetException ? 0 : _revision;
                LogFailed(services.Logger, queue, services.Name, exception.Message);
                await Task.Delay(RetryInterval, cancellationToken);
            }
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "Cannot read queue {Queue} of '{Provider}'; retrying: {Reason}")]
    private static partial void LogFailed(ILogger logger, int queue, string provider, string reason);

    // One request, because frequent compactions could overtake each attempt to read pages.
    private async Task List(CancellationToken cancellationToken)
    {
        var listed = await services.Client.RangeAsync(_keys, cancellationToken: cancellationToken);
        var isRestored = listed.Revision < _revision;
        var unread = listed.KeyValues.Where(entry => isRestored || entry.ModRevision > _revision);
        Add(unread.OrderBy(static entry => entry.CreateRevision), listed.Revision);
    }

    private void Add(IEnumerable<KeyValue> entries, long revision)
    {
        foreach (var entry in entries)
        {
            _entries.Writer.TryWrite(entry);
        }

        _revision = revision;
    }
}
