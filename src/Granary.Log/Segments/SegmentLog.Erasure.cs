namespace Granary.Log.Segments;

// Old records are in three places: in obsolete segments, in spares that were segments, and after the tail of the current segment if that
// was such a spare. An erasure therefore zeroes the spares, continues the log in a zeroed segment, and lets no earlier segment become
// a spare as it is.
public sealed partial class SegmentLog
{
    // The segments that start at or before this record are erased when they are recycled.
    private long _erasedThrough;

    // The segment in which the log continues after the staged groups.
    private (SpareSegment Spare, TaskCompletionSource<long> Done)? _rotation;

    public Task<long> BeginErasure()
    {
        using var recycling = _recycling.EnterScope();
        RequireUsable();
        lock (_appending)
        {
            if (_rotation is { } pending)
            {
                return pending.Done.Task;
            }
        }

        _spares.ZeroAll();
        var spare = _spares.TakeZeroed(Math.Min(_writer.CurrentBytes, _options.SegmentBytes));
        var done = new TaskCompletionSource<long>(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_appending)
        {
            Volatile.Write(ref _erasedThrough, long.MaxValue);
            _rotation = (spare, done);
            if (_buffer.LastGroup is null)
            {
                RotateIfRequested();
            }
        }

        return done.Task;
    }

    // A segment leaves the list only after it has been erased.
    public bool HasRecycled(long throughIndex) => FirstIndex > throughIndex;

    // An erasure must not enlarge the log. But a small segment needs a successor, for which a nearly full disk has no other space.
    private SegmentReuse ReuseOf(SegmentFile segment) =>
        segment.FirstIndex > Volatile.Read(ref _erasedThrough) ? SegmentReuse.AsItIs
        : _writer.CurrentBytes < _options.SegmentBytes ? SegmentReuse.Zeroed
        : SegmentReuse.Never;

    // Nothing may be staged. A failure is reported to the erasure, and to the writer by its next call: its records are durable.
    private void RotateIfRequested()
    {
        if (_rotation is not var (spare, done))
        {
            return;
        }

        _rotation = null;
        try
        {
            RequireUsable();
            _writer.BeginSegment(spare);
            Volatile.Write(ref _erasedThrough, LastIndex);
            done.SetResult(LastIndex);
        }
        catch (Exception e)
        {
            spare.File.Dispose();
            done.SetException(Fail(e));
        }
    }

    private void CancelRotation()
    {
        using var appending = _appending.EnterScope();
        if (_rotation is var (spare, done))
        {
            _rotation = null;
            spare.File.Dispose();
            done.SetCanceled();
        }
    }
}
