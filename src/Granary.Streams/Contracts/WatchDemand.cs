using System.Diagnostics.CodeAnalysis;

namespace Granary.Streams;

/// <summary>Has no effect: a silo's watch stream runs while its hub is subscribed.</summary>
public sealed class WatchDemand
{
    /// <summary>Does nothing.</summary>
    [SuppressMessage("Performance", "CA1822", Justification = "It is a part of the released API.")]
    public void Begin()
    {
    }
}
