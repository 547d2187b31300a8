using System.Threading.Channels;
using Google.Protobuf;
using Granary.Api.Calls;

namespace Granary.Hosting.InProcess;

/// <summary>The requests of an in-process watch: its first, and then progress requests, of which at most one waits.</summary>
internal sealed class ChannelRequests(IMessage first) : IRequestStream<IMessage>
{
    private readonly Channel<IMessage> _later =
        Channel.CreateBounded<IMessage>(new BoundedChannelOptions(capacity: 1) { FullMode = BoundedChannelFullMode.DropWrite });

    private bool _hasStarted;

    public IMessage Current { get; private set; } = first;

    public Task Add(IMessage request) => _later.Writer.WriteAsync(request).AsTask();

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        if (_hasStarted)
        {
            Current = await _later.Reader.ReadAsync(cancellationToken).ConfigureAwait(false);
        }

        _hasStarted = true;
        return true;
    }
}
