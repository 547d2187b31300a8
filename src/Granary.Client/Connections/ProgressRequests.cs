using Granary.Protos;
using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>Asks a server how far a watch has come, which its events do not show while only other keys change.</summary>
internal static class ProgressRequests
{
    /// <summary>Whether the server is known to respond only after the events up to that revision, which old versions do not.</summary>
    public static async Task<bool> AreReliable(ICalls calls, CancellationToken cancellationToken)
    {
        try
        {
            var status = await calls.Invoke(UnaryMethods.Status, new StatusRequest(), cancellationToken).ConfigureAwait(false);
            return Version.TryParse(status.Version, out var version)
                && (version >= new Version(3, 5, 13) || version is { Major: 3, Minor: 4, Build: >= 31 });
        }
        catch (GranaryException exception) when (!MayPass(exception))
        {
            // A tenant may lack the permission.
            return false;
        }

        static bool MayPass(GranaryException failure) =>
            failure.IsTransient || failure.StatusCode is StatusCode.Cancelled or StatusCode.Internal or StatusCode.Unauthenticated;
    }

    /// <summary>Sends requests until it is canceled or the watch ends, and then throws.</summary>
    /// <remarks>All watches with one interval send at the same moments, so that they usually reach the same revision.</remarks>
    public static async Task Send(
        IClientStreamWriter<WatchRequest> requests, TimeSpan interval, TimeProvider time, CancellationToken cancellationToken)
    {
        var request = new WatchRequest { ProgressRequest = new WatchProgressRequest() };
        while (true)
        {
            var sinceTick = TimeSpan.FromTicks(time.GetUtcNow().Ticks % interval.Ticks);
            await Task.Delay(interval - sinceTick + TimeSpan.FromMilliseconds(1), time, cancellationToken).ConfigureAwait(false);
            await requests.WriteAsync(request, cancellationToken).ConfigureAwait(false);
        }
    }
}
