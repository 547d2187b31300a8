using System.Net;
using System.Net.Sockets;

namespace Granary.Client.Connections;

/// <summary>Connects to the first address of a name that accepts. .NET alone would wait for one that drops packets.</summary>
internal static class AddressRace
{
    // The connection attempt delay of RFC 8305.
    private static readonly TimeSpan HeadStart = TimeSpan.FromMilliseconds(250);

    /// <summary>Starts with the address at an index, so that successive connections to a name can reach different members.</summary>
    /// <exception cref="SocketException">No address accepts a connection.</exception>
    public static async Task<Socket> Connect(IPAddress[] addresses, int port, int firstIndex, CancellationToken cancellationToken)
    {
        using var race = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        List<Task<Socket>> attempts = [];
        try
        {
            for (var started = 0; started < addresses.Length || attempts.Count > 0;)
            {
                if (started < addresses.Length)
                {
                    attempts.Add(Attempt(new IPEndPoint(addresses[(firstIndex + started) % addresses.Length], port), race.Token));
                    started++;
                }

                var hasMore = started < addresses.Length;
                await Task.WhenAny(attempts).EndsWithin(hasMore ? HeadStart : Timeout.InfiniteTimeSpan).ConfigureAwait(false);
                if (attempts.Find(static attempt => attempt.IsCompleted) is { } ended)
                {
                    attempts.Remove(ended);
                    if (ended.Exception is null || (!hasMore && attempts.Count == 0))
                    {
                        return await ended.ConfigureAwait(false);
                    }
                }
            }

            throw new SocketException((int)SocketError.HostNotFound);
        }
        finally
        {
            await race.CancelAsync().ConfigureAwait(false);
            await Task.WhenAll(attempts.Select(Close)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static async Task Close(Task<Socket> attempt) => (await attempt.ConfigureAwait(false)).Dispose();

    private static async Task<Socket> Attempt(IPEndPoint address, CancellationToken cancellationToken)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(address, cancellationToken).ConfigureAwait(false);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
