using System.Diagnostics;
using Google.Protobuf;
using Granary.Api.Audit;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Grains.Tracing;
using Granary.Protos;
using Granary.Protos.Concurrency;
using Grpc.Core;

namespace Granary.Api.Pipeline;

/// <summary>The server span of each RPC, named and tagged by OpenTelemetry's conventions for gRPC, whichever adapter received the call.</summary>
/// <remarks>A span never has a value or a password, and has a key only if the operator has enabled that.</remarks>
internal sealed class RpcSpans(Callers callers, ApiOptions options)
{
    /// <summary>Starts the span and makes it current. Returns null if tracing is disabled.</summary>
    public Activity? Start(CallContext call, IMessage? request)
    {
        if (!GrainTrace.Source.HasListeners())
        {
            return null;
        }

        // A call within the process continues its caller's span.
        var parent = Activity.Current is null
            && ActivityContext.TryParse(call.Metadata(CallContext.TraceParentKey), call.Metadata(CallContext.TraceStateKey), isRemote: true, out var remote) ? remote : default;
        var span = GrainTrace.Propagate(GrainTrace.Source.StartActivity(call.Method[1..], ActivityKind.Server, parent));
        call.Trace = span ?? call.Trace;
        if (span is { IsAllDataRequested: true })
        {
            var slash = call.Method.LastIndexOf('/');
            span.SetTag("rpc.system", "grpc")
                .SetTag("rpc.service", call.Method[1..slash])
                .SetTag("rpc.method", call.Method[(slash + 1)..])
                .SetTag("granary.store", options.StoreName)
                .SetTag("user.name", callers.NameOf(call))
                .SetTag("client.address", call.RemoteEndPoint?.Address.ToString())
                .SetTag("granary.request.bytes", request?.CalculateSize());
            DescribeRequest(span, request);
        }

        return span;
    }

    /// <summary>Records the outcome, and ends the span.</summary>
    public static void End(Activity span, object? response, StatusCode code, string? error)
    {
        if (span.IsAllDataRequested)
        {
            // etcd's own messages are fixed. Others, such as those of the JSON parser, may quote the request.
            error = error is null || error.StartsWith("etcdserver: ", StringComparison.Ordinal) || error.StartsWith("context ", StringComparison.Ordinal) ? error : code.ToString();
            span.SetTag("rpc.grpc.status_code", (int)code).SetTag("granary.error", error);
            DescribeResponse(span, response);

            // The other codes are the client's doing, and are not errors of the server.
            if (code is StatusCode.Unknown or StatusCode.DeadlineExceeded or StatusCode.Unimplemented or StatusCode.Internal or StatusCode.Unavailable or StatusCode.DataLoss)
            {
                span.SetStatus(ActivityStatusCode.Error, error);
            }
            else if (code == StatusCode.Cancelled)
            {
                // A child has a row of its own in a trace viewer, and leaves the RPC's name and status as the conventions specify them.
                GrainTrace.StartWork("canceled", span.Context)?.Stop();
            }
        }

        span.Stop();
    }

    private static void DescribeResponse(Activity span, object? response) => _ = response switch
    {
        RangeResponse range => Revision(span, range.Header).SetTag("granary.keys", range.Count),
        PutResponse put => Revision(span, put.Header),
        DeleteRangeResponse deletion => Revision(span, deletion.Header).SetTag("granary.keys", deletion.Deleted),
        TxnResponse txn => Revision(span, txn.Header).SetTag("granary.txn.branch", txn.Succeeded ? "success" : "failure").SetTag("granary.txn.operations", txn.Responses.Count),
        LeaseGrantResponse grant => span.SetLease(grant.ID),
        _ => span,
    };

    private static Activity Revision(Activity span, ResponseHeader? header) => span.SetTag("granary.revision", header?.Revision);

    private void DescribeRequest(Activity span, IMessage? request) => _ = request switch
    {
        RangeRequest range => Keys(span, range.Key, range.RangeEnd).SetTag("granary.serializable", range.Serializable),
        PutRequest put => Keys(span, put.Key).SetLease(put.Lease),
        DeleteRangeRequest deletion => Keys(span, deletion.Key, deletion.RangeEnd),
        TxnRequest { AsEtcd: var txn } => Keys(span, txn.Compare.FirstOrDefault()?.Key).SetTag("granary.txn.compares", txn.Compare.Count),
        LeaseRevokeRequest revocation => span.SetLease(revocation.ID),
        LeaseTimeToLiveRequest query => span.SetLease(query.ID),
        LockRequest locking => Keys(span, locking.Name).SetLease(locking.Lease),
        UnlockRequest unlocking => Keys(span, unlocking.Key),
        CampaignRequest campaign => Keys(span, campaign.Name).SetLease(campaign.Lease),
        _ => span,
    };

    private Activity Keys(Activity span, ByteString? key, ByteString? end = null) => options.TracesKeys && key is not null
        ? span.SetTag("granary.key", AuditedRequest.Text(key)).SetTag("granary.range_end", end is { IsEmpty: false } ? AuditedRequest.Text(end) : null)
        : span;
}
