using Grpc.Core;

namespace Granary.Orleans.Client;

/// <summary>The result of a grain call: responses of the etcd API, or a failure. Its alias and field IDs are fixed, like those of <see cref="StoreRequest"/>.</summary>
/// <param name="Messages">The responses, in protobuf's encoding. A unary call has one.</param>
/// <param name="IsLast">Whether the call has ended.</param>
/// <param name="Code">The gRPC status code.</param>
/// <param name="Detail">The text of a failure.</param>
[GenerateSerializer, Immutable, Alias("granary.response")]
internal sealed record StoreResponse([property: Id(0)] byte[][] Messages, [property: Id(1)] bool IsLast, [property: Id(2)] int Code, [property: Id(3)] string Detail)
{
    /// <summary>The space for the fields that surround a request or a response in an Orleans message.</summary>
    public const int EnvelopeBytes = 4096;

    /// <summary>The gateway opens with the silo, before the member has caught up. The request has had no effect.</summary>
    public static readonly Status Starting = new(StatusCode.Unavailable, "The server is starting.");

    /// <summary>The result of a call whose <see cref="Delivery"/> is repeated.</summary>
    public static readonly Status Repeated = new(StatusCode.Unavailable, "The connection failed while the request was being sent.");

    public static StoreResponse Part(byte[][] messages) => new(messages, IsLast: false, (int)StatusCode.OK, "");

    public static StoreResponse Last(byte[][] messages) => new(messages, IsLast: true, (int)StatusCode.OK, "");

    public static StoreResponse Failure(Status status) => new([], IsLast: true, (int)status.StatusCode, status.Detail);
}
