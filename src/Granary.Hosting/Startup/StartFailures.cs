using System.Net.Sockets;
using Granary.Replication.Engines;
using Granary.Settings;
using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.Startup;

/// <summary>Describes the expected failures of a start for operators.</summary>
internal static class StartFailures
{
    /// <summary>Returns the cause and the remedy; null for any other exception.</summary>
    public static string? Describe(Exception exception, ServerOptions options) => exception switch
    {
        SocketException or { InnerException: AddressInUseException } => OfListener(exception, options),
        EngineFailedException => $"--engine={options.Engine.ToString().ToLowerInvariant()}: {exception.Message}",
        _ => null,
    };

    public static string OfListener(Exception exception, ServerOptions options) =>
        $"cannot listen on {string.Join(", ", options.AllListenUrls)}: {SystemErrors.OfListener(exception)}";
}
