using System.IO.Pipelines;
using Granary.Api.Calls;
using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.Listening;

/// <summary>Lets a gRPC client close its connection first when the server stops or refuses it.</summary>
/// <remarks>
/// If the server closes first, a .NET client discards the status of a stream that it has received but not yet processed. It also fails
/// the requests that it has just started, instead of repeating them. A client closes after GOAWAY as soon as it has processed its streams.
/// </remarks>
internal static class LingeringClose
{
    /// <summary>Limits the wait for clients that are frozen or unreachable.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    /// <summary>Serves an HTTP/2 connection. If the server is stopping by then, it waits for the client to close the connection.</summary>
    public static async Task Serve(ConnectionContext connection, ConnectionDelegate next, LongRunningCalls calls)
    {
        var transport = connection.Transport;
        connection.Transport = new DuplexPipe(new OpenReader(transport.Input), transport.Output);
        try
        {
            await next(connection);
            if (calls.AreEnding)
            {
                await Wait(connection);
            }
        }
        finally
        {
            connection.Transport = transport;
            await transport.Input.CompleteAsync();
        }
    }

    /// <summary>Waits for the client to close a connection on which the server has sent everything.</summary>
    public static async Task Wait(ConnectionContext connection) =>
        await Task.Delay(Timeout, connection.ConnectionClosed).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    // Kestrel completes its input after the last GOAWAY. The socket would then count as closed as soon as a late request arrives.
    private sealed class OpenReader(PipeReader inner) : PipeReader
    {
        public override void AdvanceTo(SequencePosition consumed) => inner.AdvanceTo(consumed);

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) => inner.AdvanceTo(consumed, examined);

        public override void CancelPendingRead() => inner.CancelPendingRead();

        public override void Complete(Exception? exception = null)
        {
            // Serve completes the input.
        }

        public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
            inner.ReadAsync(cancellationToken);

        public override bool TryRead(out ReadResult result) => inner.TryRead(out result);
    }
}
