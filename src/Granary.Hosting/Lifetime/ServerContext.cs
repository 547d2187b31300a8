using Granary.Hosting.Configuration;
using Granary.Hosting.Logging;

namespace Granary.Hosting.Lifetime;

/// <summary>What every phase of a server's start can use.</summary>
/// <param name="ConfigureSilo">Adds an embedding application's configuration to the silo; null without such an application.</param>
/// <param name="IsProgram">Whether the process exists only for this server, and notifies systemd of its state.</param>
internal sealed record ServerContext(ServerOptions Options, Diagnostics Diagnostics, Action<ISiloBuilder>? ConfigureSilo, bool IsProgram)
{
    public ServerRestart Restart { get; } = new(Diagnostics.Logger);
}
