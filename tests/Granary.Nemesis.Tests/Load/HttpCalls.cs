using System.Text.Json;
using Grpc.Core;

namespace Granary.Nemesis.Tests.Load;

/// <summary>Gives HTTP requests the metadata, deadlines and errors of gRPC calls, so that all protocols are checked alike.</summary>
internal static class HttpCalls
{
    public static HttpRequestMessage Request(HttpMethod method, string path, HttpContent? content, CallOptions options)
    {
        var request = new HttpRequestMessage(method, path) { Content = content };
        foreach (var entry in options.Headers ?? [])
        {
            var isToken = entry.Key == "token";
            request.Headers.Add(isToken ? "Authorization" : $"Grpc-Metadata-{entry.Key}", isToken ? $"Bearer {entry.Value}" : entry.Value);
        }

        return request;
    }

    /// <exception cref="RpcException">The connection has failed, or the deadline has passed.</exception>
    public static async Task<T> Run<T>(CallOptions options, Func<CancellationToken, Task<T>> exchange)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(options.CancellationToken);
        if (options.Deadline is { } deadline)
        {
            ending.CancelAfter(TimeSpan.FromTicks(Math.Max(0, (deadline - DateTime.UtcNow).Ticks)));
        }

        try
        {
            return await exchange(ending.Token);
        }
        catch (Exception exception) when (exception is IOException or HttpRequestException or OperationCanceledException)
        {
            var code = options.CancellationToken.IsCancellationRequested ? StatusCode.Cancelled
                : ending.IsCancellationRequested ? StatusCode.DeadlineExceeded
                : StatusCode.Unavailable;
            throw new RpcException(new Status(code, exception.Message, exception));
        }
    }

    /// <summary>Parses the error of a call, or the one that ends a stream.</summary>
    public static RpcException ErrorOf(string json)
    {
        using var document = JsonDocument.Parse(json);
        var nested = document.RootElement.GetProperty("error");
        var error = nested.ValueKind == JsonValueKind.Object ? nested : document.RootElement;
        var code = error.TryGetProperty("grpc_code", out var ofStream) ? ofStream : error.GetProperty("code");
        return new RpcException(new Status((StatusCode)code.GetInt32(), error.GetProperty("message").GetString()!));
    }
}
