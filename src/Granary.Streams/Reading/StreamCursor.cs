namespace Granary.Streams.Reading;

/// <summary>A reader's side of a cursor in the replica's fan-out.</summary>
internal sealed class StreamCursor(CommitFanOut fanOut, CursorBuffer buffer) : IStreamCursor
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

    public void Acknowledge(StreamBatch batch) => fanOut.Acknowledge(buffer, batch);

    public void Dispose() => fanOut.Close(buffer);
}
