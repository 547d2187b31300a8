namespace Granary.Grains.Identity;

/// <summary>The simple tokens that one silo knows. Its key is the silo's address.</summary>
[Alias("Granary.ISessionGrain")]
public interface ISessionGrain : IGrainWithStringKey
{
    /// <summary>
    /// Registers a token that another silo has issued. Returns once this silo has also applied the records that the token depends on.
    /// </summary>
    [Alias("Add")]
    ValueTask Add(Session session, CancellationToken cancellationToken);
}
