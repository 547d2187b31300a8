using Granary.Orleans.Indexes;

namespace Granary.Orleans.Expiry;

/// <summary>An application's declaration of when the states of a type expire. The entries of its index are ordered by that time.</summary>
internal sealed record StateExpiry(StateIndex Index)
{
    private const string IndexName = "expiry";

    public static StateIndex IndexOf<T>(Func<T, DateTimeOffset?> expiresAt) =>
        StateIndex.Of(IndexName, expiresAt, isUnique: false, ignoreCase: false, version: 0, selectorText: "", IfSet);

    /// <summary>Returns null if the state does not expire, or is of another type.</summary>
    public DateTimeOffset? TimeOf(object? state) => (DateTimeOffset?)Index.ValuesOf(state).Values.SingleOrDefault();

    // A time that was never set is in the first year, in any time zone.
    private static object? IfSet(DateTimeOffset? time) => time?.Year > 1 ? time : null;
}
