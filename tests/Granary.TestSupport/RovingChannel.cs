using Grpc.Net.Client;

namespace Granary.TestSupport;

/// <summary>
/// A channel to one of several servers that moves to the next when the current one does not respond. Each move creates a new channel,
/// because an old one has an ever longer reconnect backoff.
/// </summary>
public sealed class RovingChannel(IReadOnlyList<Server> servers, int first) : IDisposable
{
    private int _target = first;

    public GrpcChannel Channel { get; private set; } = Channels.To(servers[first % servers.Count].Address);

    public void MoveOn()
    {
        Channel.Dispose();
        Channel = Channels.To(servers[++_target % servers.Count].Address);
    }

    public void Dispose() => Channel.Dispose();
}
