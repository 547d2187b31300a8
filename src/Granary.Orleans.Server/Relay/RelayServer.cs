using System.Collections.Concurrent;
using Granary.Orleans.Client;
using Granary.Orleans.Server.Stores;
using Granary.Replication.Engines;
using Granary.Replication.Roles;
using Grpc.Core;
using Orleans.Serialization;

namespace Granary.Orleans.Server.Relay;

/// <summary>Serves the calls of other instances from the replica of this process, if they come from a member of its store.</summary>
/// <remarks>A member has full access through the peer port already, so the relay gives no program more access than it has.</remarks>
internal sealed class RelayServer(ApplicationStore store, RelayedSilos relayed, ILocalSiloDetails silo, Serializer serializer)
{
    /// <summary>The response to a member that was removed after it had started to relay. It has no other way to learn of that.</summary>
    public static readonly StoreResponse Removed =
        StoreResponse.Failure(new Status(StatusCode.PermissionDenied, "this instance's member has been removed from the cluster"));

    // Reading a secret can be a query of the database.
    private static readonly TimeSpan SecretAge = TimeSpan.FromSeconds(1);

    // Sessions are kept for the life of the process, as their keys are valid, so that no request is admitted twice.
    private readonly ConcurrentDictionary<string, Session> _bySecret = new();
    private readonly ConcurrentDictionary<ulong, Session> _byMember = new();

    /// <inheritdoc cref="IRelayService.Exchange"/>
    public async Task<byte[]?> Exchange(ulong member, long sequence, byte[] request, CancellationToken cancellationToken)
    {
        using var use = store.Server?.TryUseNow();
        if (use is not { Run: var run })
        {
            return null;
        }

        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, run.Ending);
        try
        {
            var session = await SessionOf(member, run).WaitAsync(ends.Token);
            var plain = session?.Cipher.Decrypt(RelayCipher.Direction.Request, sequence, request);
            if (plain is null || !session!.Window.TryAdmit(sequence))
            {
                return null;
            }

            var response = IsMember(member, run)
                ? await Serve(serializer.Deserialize<RelayRequest>(plain)!, run, ends.Token).WaitAsync(ends.Token)
                : Removed;
            return session.Cipher.Encrypt(RelayCipher.Direction.Response, sequence, serializer.SerializeToArray(response));
        }
        catch (Exception exception) when (exception is OperationCanceledException or OrleansException or EngineUnavailableException)
        {
            return null;
        }
    }

    private static bool IsMember(ulong id, ServerRun run) => run.Members.LastKnown.Any(member => member.Id == id);

    private async Task<Session?> SessionOf(ulong member, ServerRun run)
    {
        var known = _byMember.GetValueOrDefault(member);
        if (!IsMember(member, run) || known?.Confirmed.IsWithin(SecretAge) is true)
        {
            return known;
        }

        if (await run.Members.Registry!.ReadSecret(member) is not { } secret)
        {
            return null;
        }

        var session = _bySecret.GetOrAdd(Convert.ToHexString(secret), _ => new Session(new RelayCipher(secret, silo.SiloAddress)));
        session.Confirmed.Mark();
        _byMember[member] = session;
        return session;
    }

    private async Task<StoreResponse> Serve(RelayRequest request, ServerRun run, CancellationToken cancellationToken)
    {
        // The application's request context must not flow to the store's grains.
        RequestContext.Clear();
        switch (request.Operation)
        {
            case RelayOperation.Probe or RelayOperation.ProbeWhileStopping:
                relayed.RecordProbe(request.Sender, isStopping: request.Operation == RelayOperation.ProbeWhileStopping);
                var failure = await run.Diagnose(ReplicaMonitor.ProbeTimeout, cancellationToken);
                return failure is null ? StoreResponse.Last([]) : StoreResponse.Failure(new Status(StatusCode.Unavailable, failure));
            case RelayOperation.Call:
                return await run.CallGrains.Call(key: 0, request.Call!, request.Timeout, cancellationToken);
            case RelayOperation.Open:
                return await run.CallGrains.Open(request.Stream, request.Call!, cancellationToken);
            case RelayOperation.Read:
                return await run.CallGrains.Read(request.Stream, cancellationToken);
            case RelayOperation.Close:
                await run.CallGrains.Close(request.Stream);
                return StoreResponse.Last([]);
            default:
                return StoreResponse.Failure(new Status(StatusCode.Unimplemented, "The relaying instance has an earlier release."));
        }
    }

    private sealed record Session(RelayCipher Cipher)
    {
        public ReplayWindow Window { get; } = new();

        /// <summary>When the registry last had its secret.</summary>
        public LastSeen Confirmed { get; } = new();
    }
}
