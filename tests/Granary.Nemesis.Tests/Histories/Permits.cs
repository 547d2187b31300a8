namespace Granary.Nemesis.Tests.Histories;

/// <summary>
/// Tracks when a user may have had permission. One administrator makes all changes for a user, and makes no more after a call without a
/// response.
/// </summary>
internal sealed class Permits(IEnumerable<Call> calls)
{
    private readonly ILookup<string, Call> _byUser = calls.Where(static call => call.Operation is Operation.Permit)
        .OrderBy(static call => call.Start)
        .ToLookup(static call => ((Operation.Permit)call.Operation).User);

    /// <summary>Whether the user may have been in the given state at some moment between two times.</summary>
    public bool MayHaveBeen(string user, bool isPermitted, TimeSpan start, TimeSpan end)
    {
        var was = false;
        var since = TimeSpan.MinValue;
        foreach (var call in _byUser[user])
        {
            if (was == isPermitted && since <= end && (call.Answer is null || call.End >= start))
            {
                return true;
            }

            (was, since) = (((Operation.Permit)call.Operation).IsPermitted, call.Start);
        }

        return was == isPermitted && since <= end;
    }
}
