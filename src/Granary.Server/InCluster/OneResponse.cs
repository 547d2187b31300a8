using Grpc.Core;

namespace Granary.Server.InCluster;

/// <summary>Captures the response of a stream that has only one.</summary>
internal sealed class OneResponse<T> : IServerStreamWriter<T>
    where T : class
{
    public T? Message { get; private set; }

    public WriteOptions? WriteOptions { get; set; }

    public Task WriteAsync(T message) => WriteAsync(message, CancellationToken.None);

    public Task WriteAsync(T message, CancellationToken cancellationToken)
    {
        Message = message;
        return Task.CompletedTask;
    }
}
