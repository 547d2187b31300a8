namespace Granary.Orleans.Client;

/// <summary>A request of the etcd API inside a grain call. Clients and servers of different releases exchange it, so its alias and field IDs are fixed.</summary>
/// <param name="Method">The method's gRPC path.</param>
/// <param name="Message">The request, in protobuf's encoding.</param>
/// <param name="UserName">The user whose permissions apply, or null for full access.</param>
/// <param name="TraceParent">The caller's W3C trace context.</param>
/// <param name="TraceState">The vendor state of that context.</param>
[GenerateSerializer, Immutable, Alias("granary.request")]
internal sealed record StoreRequest(
    [property: Id(0)] string Method,
    [property: Id(1)] byte[] Message,
    [property: Id(2)] string? UserName,
    [property: Id(3)] string? TraceParent,
    [property: Id(4)] string? TraceState);
