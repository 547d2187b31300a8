using Granary.Protos;

namespace Granary.Api.Routing.Writes;

/// <summary>A write that may create a revision. An attempt returns null, and writes nothing, if its reservation lacks memory.</summary>
/// <typeparam name="T">Its response.</typeparam>
internal interface IKeyWrite<T> : ILeaderWrite<T?>
    where T : class
{
    ResponseHeader HeaderOf(T response);
}
