using Microsoft.Extensions.Logging;

namespace Granary.Client;

/// <summary>The client's log messages. Their category is <c>Granary.Client</c>.</summary>
internal static partial class ClientLog
{
    [LoggerMessage(1, LogLevel.Warning, "Avoiding {Endpoint} until it serves again: {Reason}")]
    public static partial void EndpointFailed(this ILogger logger, string endpoint, string reason);

    [LoggerMessage(2, LogLevel.Information, "{Endpoint} serves again.")]
    public static partial void EndpointRecovered(this ILogger logger, string endpoint);

    [LoggerMessage(3, LogLevel.Warning, "Keeping the current certificates: {Reason}")]
    public static partial void CertificatesUnreadable(this ILogger logger, string reason);

    [LoggerMessage(4, LogLevel.Warning, "The lease {LeaseId:x} is lost: {Reason}.")]
    public static partial void LeaseLost(this ILogger logger, long leaseId, string reason);

    [LoggerMessage(5, LogLevel.Error, "A callback for the loss of the lease {LeaseId:x} has failed.")]
    public static partial void LossCallbackFailed(this ILogger logger, long leaseId, Exception exception);

    [LoggerMessage(6, LogLevel.Warning, "The lease {LeaseId:x} could not be revoked, so its keys stay until it expires: {Reason}")]
    public static partial void LeaseNotRevoked(this ILogger logger, long leaseId, string reason);

    [LoggerMessage(
        7,
        LogLevel.Warning,
        "The lock or election '{Name}' is blocked by '{Key}', which is not one of its contenders. It owns all keys under its name and a " +
        "slash, so give it a name of its own, for example under 'locks/'.")]
    public static partial void BlockedByForeignKey(this ILogger logger, Bytes name, Bytes key);

    [LoggerMessage(8, LogLevel.Debug, "The watch of {Range} was interrupted, and resumes at revision {Revision}.")]
    public static partial void WatchInterrupted(this ILogger logger, KeyRange range, long revision);

    [LoggerMessage(9, LogLevel.Warning, "The watch of {Range} has ended. {Reason}")]
    public static partial void StoreWasReset(this ILogger logger, KeyRange range, string reason);

    [LoggerMessage(10, LogLevel.Information, "This process is the leader of '{Election}', with revision {Revision}.")]
    public static partial void Elected(this ILogger logger, Bytes election, long revision);

    [LoggerMessage(11, LogLevel.Error, "The campaign or the leader's work for '{Election}' has failed; campaigning again in {Delay}.")]
    public static partial void LeaderFailed(this ILogger logger, Bytes election, TimeSpan delay, Exception exception);
}
