using System.Buffers;
using Granary.Security.Tls;
using Granary.Settings;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace Granary.Hosting.Listening;

/// <summary>TLS on a port. The client chooses between HTTP/2 and HTTP/1.1 by ALPN.</summary>
internal static class SecurePort
{
    private static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(10);

    private static readonly byte[] PlaintextResponse = "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n"u8.ToArray();

    public static void Secure(this ListenOptions listen, ServerTls tls, TlsOptions options, IConnectionRouter? router)
    {
        listen.Protocols = HttpProtocols.Http1AndHttp2;
        listen.Use(next => connection => Observe(connection, next, tls.Rejections));
        listen.UseHttps(new TlsHandshakeCallbackOptions
        {
            OnConnection = context => new(tls.ForHandshake(
                context.Connection.Features.GetRequiredFeature<HandshakeAttempt>(),
                router?.AuthoritiesOf(context.Connection, context.ClientHelloInfo.ServerName))),
            HandshakeTimeout = HandshakeTimeout,
        });
        listen.Use(next => connection =>
        {
            var attempt = connection.Features.GetRequiredFeature<HandshakeAttempt>();
            attempt.HasSucceeded = true;

            // Otherwise each request of the connection would carry an execution context.
            HandshakeAttempt.Current = null;
            var namesUser = options.ClientCertAuth || attempt.StoreAuthority is not null;
            if (namesUser && connection.Features.Get<ITlsConnectionFeature>()?.ClientCertificate is { } certificate)
            {
                connection.Features.Set(new CertificateUser(DistinguishedNames.CommonName(certificate)));
            }

            // From here on, a flush follows the records of each write.
            connection.Features.GetRequiredFeature<BulkWriter>().DefersWrites = true;
            return ServeAndNotify(connection, next);
        });
    }

    // Kestrel closes without TLS's close_notify, which OpenSSL's clients report as a truncated response.
    private static async Task ServeAndNotify(ConnectionContext connection, ConnectionDelegate next)
    {
        await BulkWriter.Serve(connection, next);
        try
        {
            // The alert is only buffered, so this does not wait for the client.
            await connection.Features.GetRequiredFeature<ISslStreamFeature>().SslStream.ShutdownAsync();
        }
        catch (Exception exception) when (exception is IOException or InvalidOperationException or OperationCanceledException)
        {
            // The connection has already failed.
        }
    }

    /// <summary>Serves a connection, and logs why its handshake failed. A connection that sends nothing, such as a load balancer's probe, is not logged.</summary>
    private static async Task Observe(ConnectionContext connection, ConnectionDelegate next, RejectionLog rejections)
    {
        if (await PeekFirstByte(connection) is not { } first)
        {
            return;
        }

        var attempt = new HandshakeAttempt(connection.RemoteEndPoint);
        try
        {
            // An HTTP method and HTTP/2's preface start with a capital letter. No TLS record does.
            if (char.IsAsciiLetterUpper((char)first))
            {
                attempt.Fail("the client sent plaintext to a TLS port: it must use https://");
                await connection.Transport.Output.WriteAsync(PlaintextResponse);
                return;
            }

            connection.Features.Set(attempt);
            HandshakeAttempt.Current = attempt;
            await next(connection);
        }
        catch (Exception exception) when (!attempt.HasSucceeded)
        {
            // A malformed message or certificate makes the library throw exceptions that Kestrel would log as faults of the server.
            attempt.Fail(exception);
        }
        finally
        {
            if (!attempt.HasSucceeded)
            {
                rejections.Write(attempt);
            }
        }
    }

    private static async Task<byte?> PeekFirstByte(ConnectionContext connection)
    {
        var stopping = connection.Features.Get<IConnectionLifetimeNotificationFeature>()?.ConnectionClosedRequested ?? CancellationToken.None;
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        timeout.CancelAfter(HandshakeTimeout);
        try
        {
            var buffer = (await connection.Transport.Input.ReadAsync(timeout.Token)).Buffer;
            byte? first = buffer.IsEmpty ? null : buffer.Slice(0, 1).ToArray()[0];
            connection.Transport.Input.AdvanceTo(buffer.Start);
            return first;
        }
        catch (Exception exception) when (exception is OperationCanceledException or IOException)
        {
            return null;
        }
    }
}
