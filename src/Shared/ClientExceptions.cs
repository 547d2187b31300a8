using Granary.Client;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;

namespace Granary.Orleans;

/// <summary>Lets <see cref="GranaryException"/> and its causes cross Orleans connections.</summary>
/// <remarks>
/// This uses Orleans' general exception codec and no codec of our own, because a caller that does not reference Granary can then still read the
/// message and the stack trace.
/// </remarks>
internal static class ClientExceptions
{
    public static IServiceCollection AllowClientExceptions(this IServiceCollection services) => services.Configure<ExceptionSerializationOptions>(
        static options => options.SupportedNamespacePrefixes.UnionWith([typeof(GranaryException).Namespace!, typeof(RpcException).Namespace!]));
}
