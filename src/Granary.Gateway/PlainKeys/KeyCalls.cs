using Google.Protobuf;
using Granary.Api.Pipeline;
using Granary.Mvcc.Errors;

namespace Granary.Gateway.PlainKeys;

/// <summary>Makes the API calls of one request under /kv/ through the request pipeline, so that the same rules apply to them as to any other.</summary>
internal sealed class KeyCalls(HttpContext http, RpcMethods methods, RequestPipeline pipeline)
{
    /// <summary>The bearer token or that of a Basic login, which replaces the Authorization header.</summary>
    public string? Token { get; set; }

    /// <param name="method">The service and the method, such as <c>KV/Range</c>.</param>
    /// <param name="request">The request.</param>
    /// <param name="isCounted">False if an earlier call has already counted this HTTP request against the user's rate.</param>
    /// <exception cref="EtcdException">The call failed.</exception>
    public async Task<T> Unary<T>(string method, IMessage request, bool isCounted = true)
        where T : IMessage
    {
        using var call = Start(method);
        var found = methods[call.Method];
        var rpc = isCounted ? found : new RpcMethod(found.Descriptor, found.Rules | MethodRules.NotRateLimited) { Unary = found.Unary };
        var (response, failure) = await pipeline.Unary(rpc, request, call);
        return failure is null ? (T)response! : throw failure;
    }

    /// <summary>Runs a watch until it fails or the client disconnects.</summary>
    /// <exception cref="EtcdException">The reason why it ended.</exception>
    public async Task Watch(EventStream events)
    {
        using var call = Start("Watch/Watch");
        if (await pipeline.Duplex(methods[call.Method], events, events, call) is { } failure)
        {
            throw failure;
        }
    }

    private JsonCall Start(string method) => new($"/etcdserverpb.{method}", http, Token, timeout: TimeSpan.Zero, http.RequestAborted);
}
