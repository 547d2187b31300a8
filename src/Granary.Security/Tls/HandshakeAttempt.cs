using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace Granary.Security.Tls;

/// <summary>The state of one TLS handshake: its options, and the details for the log line if it fails.</summary>
/// <param name="remote">The client's address.</param>
internal sealed class HandshakeAttempt(EndPoint? remote)
{
    private const string KestrelCategory = "Microsoft.AspNetCore.Server.Kestrel.Https.Internal.HttpsConnectionMiddleware";
    private const int MaxNameLength = 200;

    private static readonly AsyncLocal<HandshakeAttempt?> Ambient = new();

    /// <summary>The handshake of the current asynchronous flow.</summary>
    public static HandshakeAttempt? Current
    {
        get => Ambient.Value;
        set => Ambient.Value = value;
    }

    public string Remote => remote is IPEndPoint address ? address.ToString() : "a local socket";

    public string Subject { get; private set; } = "none";

    public string Issuer { get; private set; } = "none";

    /// <summary>Why the handshake failed; the first cause is kept.</summary>
    public string? Reason { get; private set; }

    public bool HasSucceeded { get; set; }

    public SslServerAuthenticationOptions? Options { get; set; }

    /// <summary>The named store's own CA that has verified the client, in DER; null if the server's CAs applied.</summary>
    public byte[]? StoreAuthority { get; set; }

    /// <summary>The keys in the client's verified chain, except those of the CAs that the handshake has trusted.</summary>
    public string[] ChainKeys { get; set; } = [];

    /// <summary>Routes the exception of a failed handshake to <see cref="Current"/>. Kestrel catches it, and exposes it only in a debug message.</summary>
    public static void CaptureFailures(ILoggingBuilder logging) =>
        logging.AddProvider(new FailureCapture()).AddFilter<FailureCapture>(category: null, LogLevel.None).AddFilter<FailureCapture>(KestrelCategory, LogLevel.Debug);

    /// <summary>Records the result of validating a certificate; returns true if there is no error.</summary>
    public bool Accepts(X509Certificate2? certificate, string? error)
    {
        if (certificate is not null && error is not null)
        {
            (Subject, Issuer) = (Printable(certificate.Subject), Printable(certificate.Issuer));
        }

        Reason ??= error;
        return error is null;
    }

    public void Fail(string reason) => Reason ??= reason;

    /// <summary>Records an exception of the TLS library, whose innermost message names the alert or the mismatch.</summary>
    public void Fail(Exception exception) => Fail(exception.GetBaseException() switch
    {
        OperationCanceledException => "the handshake timed out",
        IOException => "the client closed the connection during the handshake; it may not trust the server's certificate",
        var cause => Printable(cause.Message[(cause.Message.LastIndexOf("::", StringComparison.Ordinal) is >= 0 and var code ? code + 2 : 0)..]),
    });

    // The client chooses these texts.
    private static string Printable(string text) => string.Concat(text.Take(MaxNameLength).Select(static letter => char.IsControl(letter) ? '?' : letter));

    private sealed class FailureCapture : ILoggerProvider, ILogger
    {
        public ILogger CreateLogger(string categoryName) => this;

        public bool IsEnabled(LogLevel logLevel) => Current is not null;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (exception is not null)
            {
                Current?.Fail(exception);
            }
        }

        public void Dispose()
        {
        }
    }
}
