namespace Granary.Streams.Reading;

/// <summary>One reader's position in the changes of a key range. An item stays in the cursor until the reader acknowledges it.</summary>
internal sealed class StreamCursor(CommitFanOut fanOut, CursorBuffer buffer) : IDisposable
{
    public CursorProgress Progress
    {
        get
        {
            lock (fanOut.Gate)
            {
                return new CursorProgress(buffer.Acknowledged.Revision, buffer.FirstRevision ?? fanOut.FirstUndelivered(buffer));
            }
        }
    }

    /// <summary>Returns the items that are not acknowledged, and waits if there are none.</summary>
    public async ValueTask<StreamBatch> Read(CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            Task added;
            lock (fanOut.Gate)
            {
                if (buffer.Peek() is { } batch)
                {
                    return batch;
                }

                added = buffer.Added;
            }

            await added.WaitAsync(cancellationToken);
        }
    }

    /// <summary>Removes the batch that was read last.</summary>
    public void Acknowledge(StreamBatch batch) => fanOut.Acknowledge(buffer, batch);

    public void Dispose() => fanOut.Close(buffer);
}
