using Grpc.Core;
using Grpc.Net.Client;

namespace Granary.Upgrade.Tests;

/// <summary>A channel to a server in this process or another. Disposing it stops the server.</summary>
internal sealed class RunningServer(string address, Func<ValueTask> stop) : IAsyncDisposable
{
    private readonly GrpcChannel _channel = Channels.To(address);

    public CallInvoker Calls => _channel.CreateCallInvoker();

    public ValueTask DisposeAsync()
    {
        _channel.Dispose();
        return stop();
    }
}
