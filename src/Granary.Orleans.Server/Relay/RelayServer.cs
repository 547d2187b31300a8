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
    // Reading a secret can be a query of the database.
    private static readonly TimeSpan SecretAge = TimeSpan.FromSeconds(1);

    // Sessions are kept for the life of the process, as their keys are valid, so that no request is admitted twice.
    private readonly ConcurrentDictionary<string, Session> _bySecret = new();
    private readonly ConcurrentDictionary<ulong, Session> _byMember = new();

    /// <inheritdoc cref="IRelayService.Exchange"/>
    public async Task<byte[]?> Exchange(ulong member, long sequence, byte[] request, CancellationToken cancellationToken)
    {
        using var use = store.Server?.TryUseNow();
        if (use is not { Run: { Members.Registry: { } registry } run })
        {
            return null;
        }

        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, run.Ending);
        try
        {
            if (!run.Members.LastKnown.Any(IsSender))
            {
                // The last known list may lack a new member.
                return (await registry.List().WaitAsync(ends.Token)).Any(IsSender) ? null : [];
            }

            var session = await SessionOf(member, registry).WaitAsync(ends.Token);
            var plain = session?.Cipher.Decrypt(RelayCipher.Direction.Request, sequence, request);
            if (plain is null || !session!.Window.TryAdmit(sequence))
            {
                return null;
            }

            var response = await Serve(serializer.Deserialize<RelayRequest>(plain)!, run, ends.Token).WaitAsync(ends.Token);
            return session.Cipher.Encrypt(RelayCipher.Direction.Response, sequence, serializer.SerializeToArray(response));
        }
        catch (Exception exception)
            when (exception is OperationCanceledException or OrleansException or EngineUnavailableException or EngineFailedException)
        {
            return null;
        }

        bool IsSender(RegisteredMember one) => one.Id == member;
    }

    private async Task<Session?> SessionOf(ulong member, IMemberRegistry registry)
    {
        if (_byMember.TryGetValue(member, out var known) && known.Confirmed.IsWithin(SecretAge))
        {
            return known;
        }

        if (await registry.ReadSecret(member) is not { } secret)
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
