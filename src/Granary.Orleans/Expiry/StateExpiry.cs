using Granary.Orleans.Indexes;

namespace Granary.Orleans.Expiry;

/// <summary>An application's declaration of when the states of a type expire. The entries of its index are ordered by that time.</summary>
internal sealed record StateExpiry(StateIndex Index)
{
    private const string IndexName = "expiry";

    /// <param name="expiresAt">Returns a <see cref="DateTime"/> or a <see cref="DateTimeOffset"/>.</param>
    public static StateExpiry Of<TState, TTime>(Func<TState, TTime> expiresAt)
    {
        ArgumentNullException.ThrowIfNull(expiresAt);
        return new(StateIndex.Of(IndexName, expiresAt, isUnique: false, ignoreCase: false, version: 0, selectorText: "", Checked));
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

    // A time that was never set is in the first year, in any time zone.
    private static object? Checked<TTime>(TTime time) => time switch
    {
        DateTimeOffset { Year: > 1 } offset => offset,
        DateTime { Year: 1 or 9999 } => null,
        DateTime { Kind: DateTimeKind.Unspecified } => throw new ArgumentException(
            "Its time is neither in UTC nor local, so it could expire hours early. Use DateTime.SpecifyKind, or a DateTimeOffset."),
        DateTime known => new DateTimeOffset(known.ToUniversalTime()),
        _ => null,
    };
}
