using Granary.Client.Connections;
using Granary.Protos;
using Grpc.Core;
using Grpc.Net.Client;

namespace Granary.Client.Tests;

/// <summary>A write whose connection ends has an unknown outcome only if .NET has started to send it.</summary>
public sealed class UnsentRequestTests
{
    private const string Reason = "The HTTP/2 server closed the connection.";

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Only_a_request_that_was_sent_may_have_been_applied(bool isSent)
    {
        using var channel = GrpcChannel.ForAddress("http://127.0.0.1", new() { HttpClient = new HttpClient(new EndingHandler(isSent)) });
        var outgoing = new OutgoingRequest(new PutRequest());
        using var call = channel.CreateCallInvoker().AsyncUnaryCall(UnaryMethods.Put.Grpc, host: null, default, outgoing);
        var reported = await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync);

        var failure = UnaryCalls.Explain(reported, outgoing, endReason: null, TimeSpan.FromMinutes(1), isEnded: false);

        Assert.Equal(new FailureRule(FailureAction.LeaveEndpoint, MayBeApplied: isSent), FailureRule.Of(failure));
        Assert.Equal(Reason, failure.Status.Detail);
    }

    // Fails a request as .NET does when the server closes the connection after GOAWAY.
    private sealed class EndingHandler(bool sends) : HttpMessageHandler
    {
        protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            if (sends)
            {
                await request.Content!.CopyToAsync(Stream.Null, cancellationToken);
            }

            throw new HttpRequestException(HttpRequestError.HttpProtocolError, Reason);
        }
    }
}
