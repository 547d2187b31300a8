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
    public static StoreResponse Part(byte[][] messages) => new(messages, IsLast: false, (int)StatusCode.OK, "");

    public static StoreResponse Last(byte[][] messages) => new(messages, IsLast: true, (int)StatusCode.OK, "");

    public static StoreResponse Failure(Status status) => new([], IsLast: true, (int)status.StatusCode, status.Detail);
}
