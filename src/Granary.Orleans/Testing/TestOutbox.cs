using Granary.Orleans.Queues.Scheduling;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Testing;

/// <summary>A <see cref="GranaryOutbox"/> for unit tests, which keeps what a grain stages, and publishes nothing.</summary>
public sealed class TestOutbox : GranaryOutbox
{
    private readonly List<(StreamId Stream, object? Item)> _staged = [];
    private readonly List<(StreamId Stream, object? Item, DateTimeOffset DueAt, string? Id)> _scheduled = [];
    private readonly List<(StreamId Stream, string Id)> _canceled = [];

    /// <summary>The items since the last <see cref="GranaryOutbox.Clear"/>, in order. They are not copies.</summary>
    public IReadOnlyList<(StreamId Stream, object? Item)> Staged => _staged;

    /// <summary>The same for the calls of <see cref="GranaryOutbox.Schedule"/>.</summary>
    public IReadOnlyList<(StreamId Stream, object? Item, DateTimeOffset DueAt, string? Id)> Scheduled => _scheduled;

    /// <summary>The same for the calls of <see cref="GranaryOutbox.Cancel"/>.</summary>
    public IReadOnlyList<(StreamId Stream, string Id)> Canceled => _canceled;

    private protected override int StagedCount => _staged.Count + _scheduled.Count + _canceled.Count;

    private protected override void Stage<T>(IAsyncStream<T> stream, T? item, DueTime? schedule)
        where T : default
    {
        if (schedule is null)
        {
            _staged.Add((stream.StreamId, item));
        }
        else if (schedule.Time is { } dueAt)
        {
            _scheduled.Add((stream.StreamId, item, dueAt, schedule.Id));
        }
        else
        {
            _canceled.Add((stream.StreamId, schedule.Id!));
        }
    }

    private protected override void Discard()
    {
        _staged.Clear();
        _scheduled.Clear();
        _canceled.Clear();
    }
}
