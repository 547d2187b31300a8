using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Api.Audit;

/// <summary>Records one call in the audit log before its response is sent, if it may write, is a login, or was denied.</summary>
internal sealed partial class AuditedCall(AuditLog log, ILogger logger, CallContext call, IMessage? request, string? user, string? store)
{
    // Matched by message, because some services hide the status code.
    private static readonly HashSet<string> Denials =
    [
        EtcdError.UserEmpty.Text, EtcdError.PermissionDenied.Text, EtcdError.InvalidAuthToken.Text, EtcdError.AuthOldRevision.Text, EtcdError.AuthFailed.Text,
        EtcdError.UserWithoutPassword.Text,
    ];

    private bool _isSuccessRecorded;

    /// <summary>Records an outcome. Success is recorded only once.</summary>
    /// <param name="error">The error, or null for success.</param>
    /// <returns>Null, or the failure that must replace the outcome: a call that cannot be audited does not get its response.</returns>
    public EtcdException? Record(EtcdError? error)
    {
        if (error is null && Interlocked.Exchange(ref _isSuccessRecorded, true))
        {
            return null;
        }

        if ((request is null || !AuditedRequest.MayWrite(request)) && !IsDenial(error))
        {
            return null;
        }

        try
        {
            log.Write(new AuditEntry(call.Method, user, call.Peer, request, error, call.Trace?.TraceId.ToString()) { Store = store });
            return null;
        }
        catch (Exception exception)
        {
            LogNotWritten(logger, exception.Message);
            return new EtcdException(EtcdError.Timeout, outcomeUnknown: true);
        }
    }

    /// <summary>Records a stream before its first response, so that no data leaves without an entry, and records each watcher that is denied.</summary>
    public IResponseStream<IMessage> Observe(IResponseStream<IMessage> responses) => new Observed(this, responses);

    private static bool IsDenial(EtcdError? error) =>
        error is not null && (error.Code is StatusCode.PermissionDenied or StatusCode.Unauthenticated || Denials.Contains(error.Text));

    // A watcher is denied in a response, and its stream continues.
    private static EtcdError? DenialIn(IMessage response) =>
        response is WatchResponse { Created: true, Canceled: true } denied && denied.CancelReason.StartsWith("rpc error", StringComparison.Ordinal)
            ? new EtcdError(StatusCode.PermissionDenied, denied.CancelReason)
            : null;

    [LoggerMessage(1, LogLevel.Critical, "Cannot write the audit log; audited calls fail instead of returning their response: {Reason}")]
    private static partial void LogNotWritten(ILogger logger, string reason);

    private sealed class Observed(AuditedCall audited, IResponseStream<IMessage> responses) : IResponseStream<IMessage>
    {
        public Task Write(IMessage response, bool flush, CancellationToken cancellationToken) =>
            audited.Record(DenialIn(response)) is { } failure ? Task.FromException(failure) : responses.Write(response, flush, cancellationToken);
    }
}
