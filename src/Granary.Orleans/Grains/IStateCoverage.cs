namespace Granary.Orleans.Grains;

/// <summary>An index or an expiry, which requires that Granary stores the states of some types. Errors show its text.</summary>
internal interface IStateCoverage
{
    bool MayCover(Type stored);
}
