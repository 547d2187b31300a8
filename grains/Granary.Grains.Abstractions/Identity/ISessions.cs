namespace Granary.Grains.Identity;

/// <summary>The simple tokens that this silo knows.</summary>
public interface ISessions
{
    /// <summary>Registers a token.</summary>
    void Add(Session session);
}
