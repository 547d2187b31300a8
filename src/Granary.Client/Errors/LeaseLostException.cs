using Grpc.Core;

namespace Granary.Client;

/// <summary>A lease has expired or been revoked, or may have: what it protected is no longer held.</summary>
public sealed class LeaseLostException : GranaryException
{
    /// <summary>Creates the exception.</summary>
    /// <param name="leaseId">The ID of the lease.</param>
    public LeaseLostException(long leaseId)
        : base($"The lease {leaseId:x} expired, was revoked or could not be renewed in time.", StatusCode.NotFound, mayHaveHappened: false) => SetNumber(nameof(LeaseId), leaseId);

    /// <summary>The ID of the lease.</summary>
    public long LeaseId => GetNumber(nameof(LeaseId));
}
