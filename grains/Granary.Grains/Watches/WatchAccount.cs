namespace Granary.Grains.Watches;

/// <summary>What one stream holds: its allowance, charges to the <see cref="WatchBudget"/>, and a view. Not thread-safe.</summary>
internal sealed class WatchAccount(WatchBudget budget)
{
    private long _unchargedBytes;
    private int _charges;

    /// <summary>Whether the stream has a deferred response, and so a view. It has at most one.</summary>
    public bool HasDeferred { get; private set; }

    /// <summary>Whether events were rejected until the stream's deferred response has been written.</summary>
    public bool AwaitsRelease { get; private set; }

    /// <summary>Whether it holds a view, which keeps disk space from being reclaimed, or memory that has become scarce.</summary>
    public bool IsCostly => HasDeferred || (_charges > 0 && budget.IsScarce);

    /// <summary>Accounts for events until <see cref="Release"/>, unless there is no memory for them.</summary>
    public bool TryHold(in OutgoingResponse events, out Hold hold)
    {
        hold = default;
        if (events.Deferred is { } deferred)
        {
            if (HasDeferred)
            {
                return Reject();
            }

            HasDeferred = true;
            hold = new Hold { Deferred = deferred };
        }
        else if (_unchargedBytes + events.SizeBytes <= budget.AllowanceBytes || events.Response.Events.Count == 0)
        {
            _unchargedBytes += events.SizeBytes;
            hold = new Hold { UnchargedBytes = events.SizeBytes };
        }
        else
        {
            var charge = new WatchCharge(events);
            if (!budget.TryCharge(charge, isFirst: _charges == 0 && !HasDeferred))
            {
                return Reject();
            }

            _charges++;
            hold = new Hold { Charge = charge };
        }

        return true;
    }

    /// <summary>Returns whether this ends <see cref="AwaitsRelease"/>.</summary>
    public bool Release(in Hold hold)
    {
        _unchargedBytes -= hold.UnchargedBytes;
        if (hold.Charge is { } charge)
        {
            _charges--;
            budget.Release(charge);
        }

        if (hold.Deferred is { } deferred)
        {
            HasDeferred = false;
            deferred.Dispose();
        }

        var endsWait = AwaitsRelease && !HasDeferred;
        AwaitsRelease &= HasDeferred;
        return endsWait;
    }

    private bool Reject()
    {
        AwaitsRelease = HasDeferred;
        return false;
    }

    /// <summary>What one response holds: at most one of these.</summary>
    public readonly record struct Hold(int UnchargedBytes, WatchCharge? Charge, DeferredResponse? Deferred);
}
