using Granary.Grains.Responses;

namespace Granary.Api.Calls;

/// <summary>A call whose transport sends a large response in chunks.</summary>
internal interface IPacedCall
{
    /// <summary>Sizes the chunks, and records each one that the client accepts.</summary>
    void Pace(FlushBudget flushes, Stall stall);

    /// <summary>Ends the call in the middle of a message.</summary>
    void Abort();
}
