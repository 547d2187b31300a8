using Microsoft.Extensions.Hosting.Systemd;

namespace Granary.Hosting.Lifetime;

/// <summary>Keeps a restart within the process from being reported to systemd as a shutdown, after which systemd would kill the process.</summary>
internal sealed class RestartingNotifier(ServerRestart restart) : ISystemdNotifier
{
    private readonly SystemdNotifier _systemd = new();

    public bool IsEnabled => _systemd.IsEnabled;

    public void Notify(ServiceState state)
    {
        if (!restart.IsRequested)
        {
            _systemd.Notify(state);
        }
    }
}
