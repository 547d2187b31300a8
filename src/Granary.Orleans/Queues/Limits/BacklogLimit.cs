using System.Diagnostics;

namespace Granary.Orleans.Queues.Limits;

/// <summary>Decides whether a backlog takes one of this process's writes. It needs no running reader, and is thread-safe.</summary>
/// <remarks>
/// It adds its own writes to its last measurement, and measures again after a sixteenth of the limit, because it sees neither the
/// deliveries nor the writes of other processes. Each process can thus exceed the limit by that much.
/// </remarks>
internal sealed class BacklogLimit(Func<Task<Measurement>> measure)
{
    // A refusal is repeated for this long, or for ten times as long as the measurement took, so a full backlog costs the store little.
    private static readonly TimeSpan MinValidity = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private readonly HashSet<uint> _writtenStreams = [];
    private Task _measuring = Task.CompletedTask;
    private Measurement? _last;
    private long _creditBytes;
    private long _measuredAt;
    private TimeSpan _validity;

    private enum Kind
    {
        Item,
        Due,
        DeadLetter,
    }

    /// <summary>Counts the write and returns null, or returns why it is refused.</summary>
    /// <exception cref="Client.GranaryException">The backlog cannot be measured.</exception>
    public ValueTask<Refusal?> TryAdmit(Charge charge, int depth) => TryAdmit(charge, depth, Kind.Item);

    /// <inheritdoc cref="TryAdmit(Charge, int)"/>
    public ValueTask<Refusal?> TryAdmitDeadLetter(Charge charge) => TryAdmit(charge, depth: 1, Kind.DeadLetter);

    /// <inheritdoc cref="TryAdmit(Charge, int)"/>
    public ValueTask<Refusal?> TryAdmitDue(Charge charge) => TryAdmit(charge, depth: 0, Kind.Due);

    private async ValueTask<Refusal?> TryAdmit(Charge charge, int depth, Kind kind)
    {
        while (true)
        {
            Task measuring;
            lock (_gate)
            {
                if (_last is { Usage: var usage } && _creditBytes > 0)
                {
                    var limit = depth == 0 ? _last.OutsideLimit : _last.Limit;
                    var hasRoom = kind == Kind.DeadLetter ? usage.AdmitsDeadLetter(limit) : usage.Admits(charge, depth, limit);
                    if (hasRoom || (kind == Kind.Due && usage.HasReserveForDue(_last.Limit)))
                    {
                        usage.Add(charge);
                        _creditBytes -= charge.Bytes;
                        _writtenStreams.Add(charge.Stream);
                        return null;
                    }

                    // The stream's writes since the measurement may have been delivered already.
                    if (!_writtenStreams.Contains(charge.Stream) && Stopwatch.GetElapsedTime(_measuredAt) < _validity)
                    {
                        return new Refusal(usage.Bytes, usage.BytesOfStream(charge), limit);
                    }
                }

                _measuring = _measuring.IsCompleted ? Task.Run(Measure) : _measuring;
                measuring = _measuring;
            }

            await measuring;
        }
    }

    private async Task Measure()
    {
        var start = Stopwatch.GetTimestamp();
        var measured = await measure();
        lock (_gate)
        {
            _last = measured;
            _creditBytes = 1 + (measured.OutsideLimit / 16);
            _writtenStreams.Clear();
            _measuredAt = Stopwatch.GetTimestamp();
            var validity = 10 * Stopwatch.GetElapsedTime(start);
            _validity = TimeSpan.FromTicks(Math.Clamp(validity.Ticks, MinValidity.Ticks, 5 * TimeSpan.TicksPerSecond));
        }
    }
}

/// <param name="Usage">What the store has.</param>
/// <param name="Limit">The limit for handlers.</param>
/// <param name="OutsideLimit">The limit for other producers, which is no larger.</param>
internal sealed record Measurement(BacklogUsage Usage, long Limit, long OutsideLimit);

internal sealed record Refusal(long Bytes, long BytesOfStream, long Limit);
