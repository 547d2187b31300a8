using Granary.Client;
using Granary.Orleans.Moving.Listing;
using Orleans.Runtime;

namespace Granary.Orleans.Moving;

/// <summary>Finds the owner of an old row and the value to store for it, for the move and its dry run alike.</summary>
internal sealed class RowReader(GranaryMoveOptions options, OldStates states, PayloadConverter converter, MoveTally tally)
{
    /// <summary>Returns null if neither the row nor the application tells.</summary>
    public RowOwner? OwnerOf(Attribution attribution)
    {
        if (attribution.Doubt is null)
        {
            return attribution.Owners[0];
        }

        GrainId[] likely = [.. attribution.Owners.Select(static one => one.Grain)];
        if (likely is [] || options.ChooseGrain?.Invoke(likely) is not { } grain)
        {
            return null;
        }

        var chosen = attribution.Owners.FirstOrDefault(one =>
            one.Grain.Type == grain.Type && states.RowOf(one.StateName, grain) == states.RowOf(one.StateName, one.Grain));
        return chosen is not null ? chosen with { Grain = grain } : throw new InvalidOperationException(
            $"{nameof(options.ChooseGrain)} has returned {grain}, whose state is not stored there. Return one of the grains that it gets.");
    }

    public void CountUnknownOwner(OldRow row, Attribution attribution)
    {
        var choice = attribution.Owners is [] ? "" : $", or name the grain with {nameof(GranaryMoveOptions)}.{nameof(options.ChooseGrain)}";
        var likely = attribution.Owners is [] ? null : $"likely {string.Join(" or ", attribution.Owners.Select(static one => one.Grain))}";
        var remedy = attribution.Remedy ?? $"Call {(attribution.HasSeveralClasses ? "each likely" : "its")} grain, which moves it";
        tally.CountRemaining(row, $"{attribution.Doubt}. {remedy}{choice}.", likely);
    }

    /// <summary>Returns null for a state that a serializer rejects, and counts it.</summary>
    public (Bytes Value, object? State)? Convert(OldRow row, RowOwner owner)
    {
        try
        {
            return converter.Convert(row.Payload, owner.Type);
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            var reason = "It cannot be deserialized. Correct the state's class or the serializer.";
            tally.CountRemaining(row, reason, failure.GetBaseException().Message);
            return null;
        }
    }
}
