using System.Buffers;
using System.IO.Pipelines;
using System.Security.Cryptography.X509Certificates;
using Granary.Api.Calls;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Granary.Hosting.Listening;

/// <summary>
/// HTTP/1.1 and HTTP/2 on one port. Kestrel selects the protocol in the TLS handshake, and uses HTTP/1.1 if there is no handshake or the client
/// has not chosen. A connection that starts with the HTTP/2 preface is therefore marked as if a handshake had selected HTTP/2.
/// </summary>
internal static class SharedPort
{
    // The start of every HTTP/2 connection, and of no HTTP/1 request.
    private static ReadOnlySpan<byte> PrefaceStart => "PRI "u8;

    /// <param name="listen">The listener.</param>
    /// <param name="feature">What it serves.</param>
    /// <param name="timeout">How long a new connection may remain silent.</param>
    public static void ServeBoth(this ListenOptions listen, ListenerFeature feature, TimeSpan timeout)
    {
        listen.Protocols = HttpProtocols.Http1AndHttp2;
        var calls = listen.ApplicationServices.GetRequiredService<LongRunningCalls>();
        listen.Use(next => async connection =>
        {
            connection.Features.Set(feature);
            // A stopping server does not wait for connections that have sent no data.
            var stopping = connection.Features.Get<IConnectionLifetimeNotificationFeature>()?.ConnectionClosedRequested ?? CancellationToken.None;
            using var deadline = CancellationTokenSource.CreateLinkedTokenSource(connection.ConnectionClosed, stopping);
            deadline.CancelAfter(timeout);
            bool isHttp2;
            try
            {
                isHttp2 = await BeginsWithPreface(connection.Transport.Input, deadline.Token);
            }
            catch (Exception exception) when (exception is OperationCanceledException or ConnectionResetException or IOException)
            {
                connection.Abort(new ConnectionAbortedException("The client sent no data."));
                return;
            }

            ConnectionLimit.MarkEstablished(connection);
            if (isHttp2)
            {
                connection.Features.Set<ITlsApplicationProtocolFeature>(ChosenHttp2.Instance);
                if (connection.Features.Get<ITlsConnectionFeature>() is null)
                {
                    connection.Features.Set<ITlsConnectionFeature>(ChosenHttp2.Instance);
                }
            }

            await (isHttp2 ? LingeringClose.Serve(connection, next, calls) : next(connection));
        });
    }

    /// <summary>Whether a connection that has passed <see cref="ServeBoth"/> uses HTTP/2.</summary>
    public static bool IsHttp2(this ConnectionContext connection) =>
        connection.Features.Get<ITlsApplicationProtocolFeature>()?.ApplicationProtocol.Span.SequenceEqual("h2"u8) is true;

    private static async ValueTask<bool> BeginsWithPreface(PipeReader input, CancellationToken cancellationToken)
    {
        while (true)
        {
            var read = await input.ReadAsync(cancellationToken);
            var matches = Matches(read.Buffer);
            if (matches is not null || read.IsCompleted)
            {
                // Consumes nothing, so the next reader gets all the bytes immediately.
                input.AdvanceTo(read.Buffer.Start);
                return matches is true;
            }

            input.AdvanceTo(read.Buffer.Start, read.Buffer.End);
        }
    }

    /// <summary>Whether the buffer starts with the preface; null if more bytes are needed.</summary>
    private static bool? Matches(in ReadOnlySequence<byte> buffer)
    {
        Span<byte> start = stackalloc byte[PrefaceStart.Length];
        var length = (int)Math.Min(buffer.Length, start.Length);
        buffer.Slice(0, length).CopyTo(start);
        return !start[..length].SequenceEqual(PrefaceStart[..length]) ? false
            : length == start.Length ? true
            : null;
    }

    private sealed class ChosenHttp2 : ITlsApplicationProtocolFeature, ITlsConnectionFeature
    {
        public static readonly ChosenHttp2 Instance = new();

        public ReadOnlyMemory<byte> ApplicationProtocol { get; } = "h2"u8.ToArray();

        // There is no TLS, and so no certificate.
        public X509Certificate2? ClientCertificate
        {
            get => null;
            set => throw new NotSupportedException("A connection without TLS has no certificate.");
        }

        public Task<X509Certificate2?> GetClientCertificateAsync(CancellationToken cancellationToken) => Task.FromResult<X509Certificate2?>(null);
    }
}
