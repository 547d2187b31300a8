using Granary.Orleans.Indexes;

namespace Granary.Orleans.Expiry;

/// <summary>An application's declaration of when the states of a type expire. The entries of its index are ordered by that time.</summary>
internal sealed record StateExpiry(StateIndex Index)
{
    private const string IndexName = "expiry";

    // A member that was never set is in the first year, also with some years added. So are the epochs of Unix and of Windows.
    private static readonly DateTime Earliest = new(2000, 1, 1, 0, 0, 0, DateTimeKind.Utc);

    /// <param name="expiresAt">Returns a <see cref="DateTime"/> or a <see cref="DateTimeOffset"/>.</param>
    public static StateExpiry Of<TState, TTime>(Func<TState, TTime> expiresAt)
    {
        ArgumentNullException.ThrowIfNull(expiresAt);
        var leastValue = IndexValues.Encode(Earliest);
        return new(StateIndex.Of(IndexName, expiresAt, isUnique: false, ignoreCase: false, version: 0, Evaluate, leastValue));

        object? Evaluate(TState state)
        {
            try
            {
                return Checked(expiresAt(state));
            }
            catch (ArgumentOutOfRangeException exception)
            {
                // Date arithmetic that leaves the calendar cannot be told from a fault, which would keep the state unnoticed.
                throw new ArgumentException(
                    $"{exception.Message} Let the selector return null for a time that is not set, or is never reached.", exception);
            }
        }
    }

    /// <summary>Returns null if the state does not expire, or is of another type.</summary>
    public DateTimeOffset? TimeOf(object? state)
    {
        try
        {
            return (DateTimeOffset?)Index.ValuesOf(state).Values.SingleOrDefault();
        }
        catch (ArgumentException)
        {
            // The index refuses a write of such a state, and reports a stored one. Its grain must be able to correct it.
            return null;
        }
    }

    private static object? Checked<TTime>(TTime time) => time switch
    {
        DateTimeOffset offset when offset.UtcDateTime >= Earliest => offset,
        DateTime { Year: 9999 } => null,
        DateTime unset when (unset.Kind == DateTimeKind.Local ? unset.ToUniversalTime() : unset) < Earliest => null,
        DateTime { Kind: DateTimeKind.Unspecified } => throw new ArgumentException(
            "Its time is neither in UTC nor local, so it could expire hours early. Use DateTime.SpecifyKind, or a DateTimeOffset."),
        DateTime known => new DateTimeOffset(known.ToUniversalTime()),
        _ => null,
    };
}
