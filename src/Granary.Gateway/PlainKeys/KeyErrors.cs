using Granary.Mvcc.Errors;
using Grpc.Core;

namespace Granary.Gateway.PlainKeys;

/// <summary>The outcomes that are errors in HTTP, but not in etcd's API.</summary>
internal static class KeyErrors
{
    public static readonly EtcdError NotFound = new(StatusCode.NotFound, "granary: the key does not exist");
    public static readonly EtcdError PreconditionFailed = new(StatusCode.FailedPrecondition, "granary: the key does not meet If-Match or If-None-Match; nothing was changed");
    public static readonly EtcdError MethodNotAllowed = new(StatusCode.Unimplemented, "granary: use GET, PUT or DELETE; with curl, add -X PUT to write");
}
