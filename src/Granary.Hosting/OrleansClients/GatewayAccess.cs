using System.IO.Pipelines;
using Granary.Hosting.Listening;
using Granary.Mvcc.Auth;
using Granary.Platform;
using Granary.Replication.Engines;
using Granary.Settings;
using Microsoft.AspNetCore.Connections;
using Orleans.Configuration;

namespace Granary.Hosting.OrleansClients;

/// <summary>Applies <see cref="PeerAccess"/> to the connections of Orleans clients.</summary>
/// <remarks>
/// A client can call any grain, and receives messages without a call, so the check is on its bytes in both directions. That also ends a
/// connection from before authentication was enabled.
/// </remarks>
/// <param name="url">The gateway's URL. With TLS, it always verifies the client's certificate.</param>
/// <param name="auth">Returns the default store's current users.</param>
internal sealed partial class GatewayAccess(ListenUrl url, Func<AuthState?> auth, ILogger logger)
{
    private readonly MessageThrottle _throttle = new(TimeProvider.System, TimeSpan.FromSeconds(10));

    public bool AdmitsClients => PeerAccess.Admits(isAuthenticated: url.IsSecure, auth());

    public void AddTo(SiloConnectionOptions silo) =>
        silo.ConfigureGatewayInboundConnection(builder => builder.Use(next => connection => Serve(connection, next)));

    [LoggerMessage(1, LogLevel.Warning, "Refused the Orleans client at {Remote}: {Reason}{Suppressed}")]
    private static partial void LogRefused(ILogger logger, string? remote, string reason, string suppressed);

    private async Task Serve(ConnectionContext connection, ConnectionDelegate next)
    {
        var transport = connection.Transport;
        connection.Transport = new DuplexPipe(new CheckedReader(transport.Input, Check), new CheckedWriter(transport.Output, Check));
        try
        {
            await next(connection);
        }
        finally
        {
            connection.Transport = transport;
        }

        void Check()
        {
            if (AdmitsClients)
            {
                return;
            }

            if (_throttle.TryPass(out var suppressed))
            {
                LogRefused(logger, connection.RemoteEndPoint?.ToString(), PeerAccess.Reason, suppressed);
            }

            var refusal = new ConnectionAbortedException(PeerAccess.Reason);
            connection.Abort(refusal);
            throw refusal;
        }
    }

    private sealed class CheckedReader(PipeReader inner, Action check) : PipeReader
    {
        public override void AdvanceTo(SequencePosition consumed) => inner.AdvanceTo(consumed);

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) => inner.AdvanceTo(consumed, examined);

        public override void CancelPendingRead() => inner.CancelPendingRead();

        public override void Complete(Exception? exception = null) => inner.Complete(exception);

        public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
        {
            var result = await inner.ReadAsync(cancellationToken);
            check();
            return result;
        }

        public override bool TryRead(out ReadResult result)
        {
            var hasRead = inner.TryRead(out result);
            check();
            return hasRead;
        }
    }

    private sealed class CheckedWriter(PipeWriter inner, Action check) : PipeWriter
    {
        public override void Advance(int bytes) => inner.Advance(bytes);

        public override void CancelPendingFlush() => inner.CancelPendingFlush();

        public override void Complete(Exception? exception = null) => inner.Complete(exception);

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
        {
            check();
            return inner.FlushAsync(cancellationToken);
        }

        public override Memory<byte> GetMemory(int sizeHint = 0) => inner.GetMemory(sizeHint);

        public override Span<byte> GetSpan(int sizeHint = 0) => inner.GetSpan(sizeHint);
    }
}
