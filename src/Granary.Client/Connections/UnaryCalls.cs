using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>
/// Calls with one request and one answer, straight on HTTP/2. That is what almost every call of a client is, and takes less time and garbage than by
/// a library that is made for streams too.
/// </summary>
/// <param name="http">The connections of one server.</param>
/// <param name="address">The server.</param>
/// <param name="connectTimeout">How long a call waits for a connection. .NET makes one at a time, and lets all that wait for it go on waiting when it fails.</param>
internal sealed class UnaryCalls(HttpMessageInvoker http, Uri address, TimeSpan connectTimeout) : IDisposable
{
    // .NET's HTTP/2 holds a buffer of 32 KiB for each call whose headers wait to be written. Its pool keeps 32 of them for a processor: with more at a time,
    // most calls would allocate one.
    private const int MaxSending = 24;

    private readonly SemaphoreSlim _sending = new(MaxSending);
    private readonly ConcurrentDictionary<string, Uri> _uris = new();
    private readonly CallEnds _ends = new();

    /// <summary>Makes a call.</summary>
    /// <param name="method">Which.</param>
    /// <param name="request">With what.</param>
    /// <param name="headers">Sent with it.</param>
    /// <param name="timeout">How long it may take.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    /// <exception cref="RpcException">There is no answer, or it is an error. If the wire has failed, the status has the exception.</exception>
    public async Task<TResponse> Call<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, Metadata headers, TimeSpan timeout, CancellationToken cancellationToken)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse>
    {
        if (timeout <= TimeSpan.Zero)
        {
            // As if there had been no connection: it was not sent.
            throw new RpcException(
                new Status(StatusCode.Unavailable, "The deadline expired before the request was sent.", new HttpRequestException(HttpRequestError.ConnectionError)));
        }

        using var ending = _ends.Begin(timeout, connectTimeout, cancellationToken);
        UnaryContent? content = null;
        try
        {
            await _sending.WaitAsync(ending.Token).ConfigureAwait(false);
            content = new UnaryContent(request, _sending, ending);
            using var message = Message(method.Path, content, headers, timeout);
            using var response = await http.SendAsync(message, ending.Token).ConfigureAwait(false);
            if (!UnaryStatus.IsGrpc(response))
            {
                throw new RpcException(UnaryStatus.OfHttp(response));
            }

            TResponse? answer;
            var body = await response.Content.ReadAsStreamAsync(ending.Token).ConfigureAwait(false);
            await using (body.ConfigureAwait(false))
            {
                answer = await UnaryFrame.Read(body, method.Answers, ending.Token).ConfigureAwait(false);
            }

            var status = UnaryStatus.Of(response);
            return status.StatusCode != StatusCode.OK ? throw new RpcException(status)
                : answer ?? throw new RpcException(new Status(StatusCode.Unavailable, "The server ended the call without a response."));
        }
        catch (Exception exception) when (exception is OperationCanceledException or HttpRequestException or IOException or SocketException or ObjectDisposedException)
        {
            ObjectDisposedException.ThrowIf(_ends.IsClosing && !cancellationToken.IsCancellationRequested, typeof(GranaryClient));
            throw new RpcException(
                cancellationToken.IsCancellationRequested ? new Status(StatusCode.Cancelled, "The call was canceled.")
                : ending.Token.IsCancellationRequested && content?.IsBegun == true ? new Status(
                    StatusCode.DeadlineExceeded, string.Create(CultureInfo.InvariantCulture, $"The server did not respond within {timeout.TotalSeconds:0.###} s."))
                : ending.Token.IsCancellationRequested ? new Status(
                    StatusCode.Unavailable, "Timed out connecting to the server.", new HttpRequestException(HttpRequestError.ConnectionError))
                : new Status(StatusCode.Unavailable, Failures.IsConnectTimeout(exception) ? "Timed out connecting to the server." : exception.Message, exception));
        }
    }

    public void Dispose()
    {
        _ends.Dispose();
        http.Dispose();
    }

    private HttpRequestMessage Message(string path, UnaryContent content, Metadata headers, TimeSpan timeout)
    {
        var message = new HttpRequestMessage(HttpMethod.Post, _uris.GetOrAdd(path, static (path, address) => new Uri(address, path), address))
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = content,
        };
        message.Headers.TryAddWithoutValidation("te", "trailers");
        message.Headers.TryAddWithoutValidation("grpc-timeout", UnaryStatus.Timeout(timeout));
        for (var i = 0; i < headers.Count; i++)
        {
            message.Headers.TryAddWithoutValidation(headers[i].Key, headers[i].Value);
        }

        return message;
    }
}
