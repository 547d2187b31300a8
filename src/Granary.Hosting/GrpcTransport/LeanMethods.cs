using Granary.Api.Calls;
using Granary.Api.Services;
using Granary.Hosting.Configuration;
using Granary.Protos;

namespace Granary.Hosting.GrpcTransport;

/// <summary>Selects the methods that have a fast path: those that clients call most.</summary>
internal sealed class LeanMethods(KvService kv, CallErrors errors, ServerOptions options)
{
    /// <summary>Returns the handler of a method.</summary>
    /// <param name="path">The method.</param>
    /// <param name="library">Serves it by the gRPC library.</param>
    public RequestDelegate InFrontOf(string path, RequestDelegate library) => path switch
    {
        // The audit log is an interceptor of the library.
        _ when options.AuditLog is not null => library,
        "/etcdserverpb.KV/Range" => new LeanMethod<RangeRequest, RangeResponse>(RangeRequest.Parser, kv.Range, errors, library).Serve,
        "/etcdserverpb.KV/Put" => new LeanMethod<PutRequest, PutResponse>(PutRequest.Parser, kv.Put, errors, library).Serve,
        "/etcdserverpb.KV/Txn" => new LeanMethod<TxnRequest, TxnResponse>(TxnRequest.Parser, kv.Txn, errors, library).Serve,
        _ => library,
    };
}
