using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Testing;

/// <summary>A <see cref="GranaryOutbox"/> for unit tests, which keeps what a grain stages, and publishes nothing.</summary>
public sealed class TestOutbox : GranaryOutbox
{
    private readonly List<(StreamId Stream, object? Item)> _staged = [];

    /// <summary>The items since the last <see cref="GranaryOutbox.Clear"/>, in order. They are not copies.</summary>
    public IReadOnlyList<(StreamId Stream, object? Item)> Staged => _staged;

    private protected override System.Collections.IList Waiting => _staged;

    private protected override void Stage<T>(IAsyncStream<T> stream, T item) => _staged.Add((stream.StreamId, item));
}
