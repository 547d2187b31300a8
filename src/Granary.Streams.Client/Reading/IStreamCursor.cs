namespace Granary.Streams.Reading;

/// <summary>One reader's position in the changes of a key range. An item stays in the cursor until the reader acknowledges it.</summary>
internal interface IStreamCursor : IDisposable
{
    CursorProgress Progress { get; }

    /// <summary>Returns the items that are not acknowledged, and waits if there are none.</summary>
    ValueTask<StreamBatch> Read(CancellationToken cancellationToken);

    /// <summary>Removes the batch that was read last, or its first items.</summary>
    void Acknowledge(StreamBatch batch);
}
