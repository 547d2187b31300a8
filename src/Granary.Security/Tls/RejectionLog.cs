using Granary.Platform;

namespace Granary.Security.Tls;

/// <summary>Logs rejected TLS connections. Any client can cause one, so the rate is limited.</summary>
internal sealed partial class RejectionLog(ILogger logger)
{
    private readonly MessageThrottle _throttle = new(TimeProvider.System);

    public void Write(HandshakeAttempt attempt)
    {
        if (_throttle.TryPass(out var suppressed))
        {
            LogRejected(logger, attempt.Remote, attempt.Reason ?? "the handshake timed out", attempt.Subject, attempt.Issuer, suppressed);
        }
    }

    [LoggerMessage(11, LogLevel.Warning, "rejected connection with {Remote}: {Reason} (subject: {Subject}; issuer: {Issuer}){Suppressed}")]
    private static partial void LogRejected(ILogger logger, string remote, string reason, string subject, string issuer, string suppressed);
}
