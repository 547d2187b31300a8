using System.Diagnostics.CodeAnalysis;

namespace Granary.Hosting.SharedSilo;

/// <summary>The base of a view of the silos that differs from Orleans' own in one respect.</summary>
internal abstract class DelegatingOracle(ISiloStatusOracle actual) : ISiloStatusOracle
{
    public virtual SiloStatus CurrentStatus => actual.CurrentStatus;

    public string SiloName => actual.SiloName;

    public SiloAddress SiloAddress => actual.SiloAddress;

    public SiloAddress[] GetActiveSilos() => actual.GetActiveSilos();

    public SiloStatus GetApproximateSiloStatus(SiloAddress siloAddress) => actual.GetApproximateSiloStatus(siloAddress);

    public Dictionary<SiloAddress, SiloStatus> GetApproximateSiloStatuses(bool onlyActive) => actual.GetApproximateSiloStatuses(onlyActive);

    public bool TryGetSiloName(SiloAddress siloAddress, [NotNullWhen(true)] out string? siloName) =>
        actual.TryGetSiloName(siloAddress, out siloName);

    public bool IsFunctionalDirectory(SiloAddress siloAddress) => actual.IsFunctionalDirectory(siloAddress);

    public bool IsDeadSilo(SiloAddress silo) => actual.IsDeadSilo(silo);

    public virtual bool SubscribeToSiloStatusEvents(ISiloStatusListener observer) => actual.SubscribeToSiloStatusEvents(observer);

    public virtual bool UnSubscribeFromSiloStatusEvents(ISiloStatusListener observer) => actual.UnSubscribeFromSiloStatusEvents(observer);
}
