using Granary.Api.Calls;
using Granary.Mvcc.Errors;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>
/// Errors of locks and elections. In etcd these services are clients of the others and lose the status code, so only the message remains.
/// </summary>
internal sealed class ConcurrencyErrors(CallErrors errors)
{
    public static RpcException Of(string text) => new(new Status(StatusCode.Unknown, text));

    public async ValueTask<RpcException> Map(Exception exception, ServerCallContext context) =>
        exception is EtcdException etcd && etcd.Error.Code != StatusCode.Unavailable ? Of(etcd.Error.Text) : await errors.Map(exception, context);
}
