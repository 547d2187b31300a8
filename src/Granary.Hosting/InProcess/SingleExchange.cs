using Google.Protobuf;
using Granary.Api.Calls;

namespace Granary.Hosting.InProcess;

/// <summary>The streams of a call that sends one request, and keeps the last response.</summary>
internal sealed class SingleExchange(IMessage request) : IRequestStream<IMessage>, IResponseStream<IMessage>
{
    private bool _isRead;

    public IMessage Current => request;

    public IMessage? Response { get; private set; }

    public Task<bool> MoveNext(CancellationToken cancellationToken) => Task.FromResult(!Interlocked.Exchange(ref _isRead, true));

    public Task Write(IMessage response, bool flush, CancellationToken cancellationToken)
    {
        Response = response;
        return Task.CompletedTask;
    }
}
