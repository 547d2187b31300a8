using Granary.Platform;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Network;

/// <summary>Serves the connections of other members.</summary>
/// <param name="gate">Admits them.</param>
/// <param name="maxRequestBytes">The size limit of a request.</param>
/// <param name="handle">Handles a member's request, and returns null if it has no response.</param>
/// <param name="onClosed">Called when the connection of an admitted member has failed or was closed.</param>
/// <param name="logger">Logs unexpected failures.</param>
internal sealed partial class PeerServer(
    IPeerAdmission gate, int maxRequestBytes, Func<ulong, PeerRequest, CancellationToken, Task<PeerResponse?>> handle,
    Action<ulong> onClosed, ILogger logger)
{
    private readonly MessageThrottle _throttle = new(TimeProvider.System);

    public IPeerAdmission Gate => gate;

    /// <summary>Responds to the hello of a new connection, and then to its requests.</summary>
    public async Task Serve(PeerConnection connection, CancellationToken handshake, CancellationToken stopping)
    {
        var other = connection.Remote;
        var refusal = other.MemberId == 0 ? Refusal.None : gate.Admit(other);
        refusal = refusal == Refusal.None ? gate.CheckAccess(connection, request: null) : refusal;
        await connection.Send(gate.NewHello(refusal), handshake);
        try
        {
            if (other.MemberId == 0 && refusal == Refusal.None)
            {
                // A process that is not a member yet may only ask for the cluster state.
                await connection.Send((await handle(0, new PeerRequest { Discover = new Empty() }, stopping))!, handshake);
                return;
            }

            while (refusal == Refusal.None)
            {
                var request = await connection.Receive(PeerRequest.Parser, maxRequestBytes, stopping);

                // The member may have been removed since it connected, or authentication enabled.
                refusal = gate.Check(other);
                refusal = refusal == Refusal.None ? gate.CheckAccess(connection, request) : refusal;
                var response = refusal == Refusal.None
                    ? await handle(other.MemberId, request, stopping)
                    : new PeerResponse { Refusal = refusal };
                if (response is not null)
                {
                    await connection.Send(response, stopping);
                }
            }
        }
        catch (InvalidMessageException exception)
        {
            if (_throttle.TryPass(out var suppressed))
            {
                LogRefused(logger, other.MemberId, exception.Message, suppressed);
            }
        }
        catch (Exception exception) when (!PeerConnection.IsFailure(exception))
        {
            LogFailed(logger, exception, other.MemberId);
        }
        catch (Exception) when (refusal == Refusal.None)
        {
            onClosed(other.MemberId);
        }
    }

    [LoggerMessage(4, LogLevel.Warning, "Refused a request of member {Member:x}: {Reason}{Suppressed}")]
    private static partial void LogRefused(ILogger logger, ulong member, string reason, string suppressed);

    [LoggerMessage(3, LogLevel.Error, "A request of member {Member:x} failed.")]
    private static partial void LogFailed(ILogger logger, Exception exception, ulong member);
}
