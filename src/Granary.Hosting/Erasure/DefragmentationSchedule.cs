using System.Globalization;

namespace Granary.Hosting.Erasure;

/// <summary>What a member remembers of its automatic defragmentations across restarts, and when the next one is due.</summary>
/// <param name="ErasedRevision">The compacted revision whose history the last one has erased; -1 before the first.</param>
/// <param name="LastTurn">When the member has last finished one, or has found nothing to erase in its turn.</param>
/// <param name="NotBefore">The time to which a due one is postponed, or null.</param>
internal sealed record DefragmentationSchedule(long ErasedRevision, DateTimeOffset LastTurn, DateTimeOffset? NotBefore = null)
{
    /// <summary>Returns the schedule to store, and whether to defragment now.</summary>
    /// <param name="now">The time.</param>
    /// <param name="turns">This member's turns.</param>
    /// <param name="removalRevision">The last compaction that has left something to erase.</param>
    public (DefragmentationSchedule Next, bool IsDue) Check(DateTimeOffset now, DefragmentationTurns turns, long removalRevision)
    {
        // The clock was set back.
        if (LastTurn > now + turns.Stagger || NotBefore > now + turns.Interval)
        {
            return (new DefragmentationSchedule(ErasedRevision, now - turns.Interval), false);
        }

        var turn = turns.After(LastTurn);
        if (now < (NotBefore ?? turn))
        {
            return (this, false);
        }

        // After an outage, all members have missed their turns. Each waits only once, so further restarts cannot put it off.
        if (NotBefore is null && now > turn + turns.Stagger)
        {
            return (this with { NotBefore = now + ((turns.Rank + 1) * turns.Stagger) }, false);
        }

        // The retry is stored first, so that it also follows a crash.
        return removalRevision > ErasedRevision
            ? (this with { NotBefore = now + turns.RetryInterval }, true)
            : (new DefragmentationSchedule(ErasedRevision, now), false);
    }

    /// <summary>The revision, and the two times in Unix milliseconds, on one line.</summary>
    public string Encode() => string.Create(
        CultureInfo.InvariantCulture, $"{ErasedRevision} {LastTurn.ToUnixTimeMilliseconds()} {NotBefore?.ToUnixTimeMilliseconds() ?? 0}\n");

    /// <summary>Returns null if the text is damaged.</summary>
    public static DefragmentationSchedule? Decode(string text) =>
        Array.ConvertAll(text.TrimEnd().Split(' '), Number) is [{ } revision, >= 0 and { } lastTurn, >= 0 and { } notBefore]
            && Math.Max(lastTurn, notBefore) < DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()
            ? new(revision, DateTimeOffset.FromUnixTimeMilliseconds(lastTurn),
                notBefore == 0 ? null : DateTimeOffset.FromUnixTimeMilliseconds(notBefore))
            : null;

    private static long? Number(string text) =>
        long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number) ? number : null;
}
