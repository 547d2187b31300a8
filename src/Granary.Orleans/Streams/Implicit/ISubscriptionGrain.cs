using Orleans;
using Orleans.Concurrency;

namespace Granary.Orleans.Streams.Implicit;

/// <summary>Delivers the changes under one prefix to the grains of one type. A cluster has one such grain per subscription.</summary>
[Alias("Granary.Orleans.ISubscriptionGrain")]
internal interface ISubscriptionGrain : IGrainWithStringKey
{
    /// <summary>
    /// Activates the grain, which then runs until its silo stops or the store rejects it. Does not wait for deliveries in progress.
    /// </summary>
    [AlwaysInterleave]
    [Alias("Work")]
    Task Work();
}
