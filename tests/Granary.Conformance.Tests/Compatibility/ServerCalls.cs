using Granary.Conformance.Tests.Compatibility;
using Grpc.Core;
using Grpc.Core.Interceptors;

namespace Granary.Conformance.Tests;

/// <summary>The suite's calls to a server.</summary>
internal static class ServerCalls
{
    extension(Server server)
    {
        /// <summary>The invoker that tests use, which records their calls for the compatibility page.</summary>
        public CallInvoker Calls => server.Channel.Intercept(new CallNoting(server.Product));
    }
}
