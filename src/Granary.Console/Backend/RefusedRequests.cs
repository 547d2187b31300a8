using System.Diagnostics;
using System.Net.Sockets;
using Google.Protobuf;
using Granary.Api.Audit;
using Granary.Api.Identity;
using Granary.Gateway;
using Granary.Mvcc.Errors;
using Grpc.Core;

namespace Granary.WebConsole;

/// <summary>Writes the error responses for the console's plain HTTP requests, and audits those that fail authentication or authorization.</summary>
/// <param name="callers">Identifies the caller.</param>
/// <param name="logger">Receives failures to write the audit log.</param>
/// <param name="audit">The audit log; null if it is disabled.</param>
internal sealed class RefusedRequests(Callers callers, ILogger<RefusedRequests> logger, AuditLog? audit = null)
{
    /// <param name="context">The request's context.</param>
    /// <param name="exception">Why it cannot be served.</param>
    /// <param name="asked">The request to record; null if its path is sufficient.</param>
    public Task Respond(HttpContext context, EtcdException exception, IMessage? asked = null)
    {
        var status = new Status(exception.Error.Code, exception.Error.Text);
        if (AuditInterceptor.IsRefusal(status))
        {
            // The same format as the peer of a gRPC call.
            var (address, port) = (context.Connection.RemoteIpAddress, context.Connection.RemotePort);
            var peer = address is null ? "unknown" : address.AddressFamily == AddressFamily.InterNetwork ? $"ipv4:{address}:{port}" : $"ipv6:[{address}]:{port}";
            try
            {
                audit?.Write(new AuditEntry(
                    context.Request.PathBase + context.Request.Path, callers.NameOf(context.Request.Headers), peer, asked, status, Activity.Current?.TraceId.ToString()));
            }
            catch (Exception notWritten)
            {
                // As with gRPC calls, a request that cannot be audited does not get its response.
                AuditInterceptor.LogNotWritten(logger, notWritten.Message);
                status = new Status(EtcdError.Timeout.Code, EtcdError.Timeout.Text);
            }
        }

        return GatewayErrors.Write(context.Response, status.StatusCode, status.Detail);
    }
}
