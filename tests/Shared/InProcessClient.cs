using Granary.Client;
using Granary.Hosting.InProcess;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.TestSupport;

internal static class InProcessClient
{
    /// <summary>Returns a client on the transport by which an application calls the server of its process.</summary>
    public static GranaryClient CreateInProcessClient(this IServiceProvider server) => new(
        new InProcessCalls(server.GetRequiredService<InProcessAdapter>(), new GranaryClientOptions().CallTimeout, TimeProvider.System),
        TimeProvider.System);
}
