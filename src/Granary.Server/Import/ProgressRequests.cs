using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos;
using Granary.Server.Commands;
using Grpc.Core;

namespace Granary.Server.Import;

/// <summary>Asks a source how far a watch has come, which its events do not show while only other keys change.</summary>
internal static class ProgressRequests
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);

    /// <summary>Whether the source is known to respond only after the events up to that revision, which old versions do not.</summary>
    public static async Task<bool> AreReliable(RemoteServer source, CancellationToken cancellationToken)
    {
        try
        {
            var status = await source.Calls.Invoke(UnaryMethods.Status, new StatusRequest(), cancellationToken);
            return Version.TryParse(status.Version, out var version)
                && (version >= new Version(3, 5, 13) || version is { Major: 3, Minor: 4, Build: >= 31 });
        }
        catch (GranaryException exception) when (!ConnectionFailure.IsTransient(exception))
        {
            // A tenant may lack the permission.
            return false;
        }
    }

    /// <summary>Sends requests until it is canceled or the watch ends, and then throws.</summary>
    public static async Task Send(IClientStreamWriter<WatchRequest> requests, TimeProvider time, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(Interval, time);
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            await requests.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() }, cancellationToken);
        }
    }
}
