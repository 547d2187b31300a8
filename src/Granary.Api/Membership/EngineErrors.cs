using Granary.Mvcc.Errors;
using Granary.Replication.Engines;

namespace Granary.Api.Membership;

/// <summary>Turns the failures of a request to the engine into etcd's errors.</summary>
/// <remarks>Their outcome is unknown. If gRPC repeated a change, it could report a refusal although this attempt takes effect.</remarks>
internal static class EngineErrors
{
    public static async Task<T> Map<T>(Task<T> request)
    {
        try
        {
            return await request;
        }
        catch (EngineUnavailableException)
        {
            throw new EtcdException(EtcdError.Timeout, outcomeUnknown: true);
        }
        catch (EngineFailedException)
        {
            throw new EtcdException(EtcdError.Stopped, outcomeUnknown: true);
        }
    }
}
