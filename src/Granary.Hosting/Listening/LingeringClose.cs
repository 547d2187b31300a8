using Granary.Api.Calls;
using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.Listening;

/// <summary>
/// Lets a gRPC client close its connection first when the server stops or refuses it.
/// If the server closes first, a .NET client discards the status of a stream that it has
/// received but not yet processed. A client closes after GOAWAY as soon as it has processed all of its streams.
/// </summary>
internal static class LingeringClose
{
    // Limits the wait for clients that are frozen or unreachable.
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    /// <summary>Waits for the client to close an HTTP/2 connection on which the server has sent everything, if the shutdown has ended any streams.</summary>
    public static Task Wait(ConnectionContext connection, LongRunningCalls calls) =>
        calls.HasEndedAny ? Wait(connection) : Task.CompletedTask;

    public static async Task Wait(ConnectionContext connection) =>
        await Task.Delay(Timeout, connection.ConnectionClosed).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
