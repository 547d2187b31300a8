using System.Net.Sockets;

namespace Granary.Platform;

/// <summary>Passes a TCP port from one listener of this process to the next.</summary>
public static class SharedPorts
{
    /// <summary>Lets a socket with <c>ReuseAddress</c> bind a listener's port. Returns false if the listener must close first.</summary>
    public static bool TryShare(Socket listener)
    {
        if (!OperatingSystem.IsLinux())
        {
            return false;
        }

        listener.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.ReuseAddress, optionValue: true);
        return true;
    }
}
