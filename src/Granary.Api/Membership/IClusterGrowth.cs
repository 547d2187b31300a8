using Granary.Replication.Engines;

namespace Granary.Api.Membership;

/// <summary>Turns a single server into the first member of a cluster.</summary>
internal interface IClusterGrowth
{
    /// <summary>Durably records the second member, and starts the change. The calls in flight still get their responses.</summary>
    /// <exception cref="Grpc.Core.RpcException">This server cannot become a member. The message gives the reason.</exception>
    void Grow(RegisteredMember added);
}
