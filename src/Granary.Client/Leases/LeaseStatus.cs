namespace Granary.Client;

/// <summary>The status of a lease.</summary>
/// <param name="Id">The ID of the lease.</param>
/// <param name="Remaining">The remaining TTL, in whole seconds.</param>
/// <param name="Granted">The TTL that was granted.</param>
/// <param name="Keys">The keys attached to the lease, if they were requested.</param>
public sealed record LeaseStatus(long Id, TimeSpan Remaining, TimeSpan Granted, IReadOnlyList<Bytes> Keys);
