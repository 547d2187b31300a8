using Granary.Protos;
using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>Tells Granary from etcd on one connection, where the same response means different things. It is thread-safe.</summary>
internal sealed class ServerProduct(CallInvoker invoker)
{
    // Granary responds to a Status call that has this key with a trailer of the same name.
    private const string VersionKey = "granary-version";

    private volatile bool _isGranary;

    /// <summary>Returns false for etcd, and for a server that does not respond in time.</summary>
    public async Task<bool> IsKnownAsGranary(Metadata headers, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (_isGranary)
        {
            return true;
        }

        try
        {
            var options = new CallOptions([.. headers, new(VersionKey, "true")], DateTime.UtcNow + timeout, cancellationToken);
            var request = new OutgoingRequest(new StatusRequest());
            using var call = invoker.AsyncUnaryCall(UnaryMethods.Status.Grpc, host: null, options, request);
            await call.ResponseAsync.ConfigureAwait(false);
            _isGranary = call.GetTrailers().Get(VersionKey) is not null;
            return _isGranary;
        }
        catch (RpcException)
        {
            return false;
        }
    }
}
