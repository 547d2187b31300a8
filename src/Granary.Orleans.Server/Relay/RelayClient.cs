using System.Security.Cryptography;
using Granary.Client.Connections;
using Granary.Orleans.Client;
using Granary.Orleans.Server.Stores;
using Grpc.Core;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime.Services;
using Orleans.Serialization;

namespace Granary.Orleans.Server.Relay;

/// <summary>Sends this process's requests to the <see cref="RelayServer"/> of other silos. It is thread-safe.</summary>
internal sealed class RelayClient(
    IServiceProvider services,
    ApplicationStore store,
    ILocalSiloDetails local,
    Serializer serializer,
    IOptions<SiloMessagingOptions> messaging) : GrainServiceClient<IRelayService>(services)
{
    private static readonly StoreResponse NoResponse =
        StoreResponse.Failure(new Status(StatusCode.Unavailable, "The relaying instance has not served the call."));

    private readonly byte[] _secret = RandomNumberGenerator.GetBytes(RelayCipher.SecretBytes);
    private long _sequence;
    private ulong _member;

    /// <summary>Whether the other members know this process's secret.</summary>
    public bool IsRegistered => Volatile.Read(ref _member) != 0;

    /// <summary>Publishes the secret while the replica serves, because later the other members may be unreachable.</summary>
    public async Task Register(ServerRun run)
    {
        if (run.Members.Registry is { } registry)
        {
            var member = run.MemberId;
            await registry.PublishSecret(member, _secret);
            Volatile.Write(ref _member, member);
        }
    }

    /// <summary>Returns whether a silo relays calls to a replica that serves.</summary>
    public async Task<bool> Probe(SiloAddress relay, bool isStopping, CancellationToken cancellationToken)
    {
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        ends.CancelAfter(ReplicaMonitor.ProbeTimeout);
        var probe = new RelayRequest(isStopping ? RelayOperation.ProbeWhileStopping : RelayOperation.Probe, local.SiloAddress);
        var sending = Send(relay, probe, ends.Token);
        sending.Ignore();
        await ((Task)sending.WaitAsync(ends.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return sending.IsCompletedSuccessfully && (await sending).Code == (int)StatusCode.OK;
    }

    /// <summary>Creates the client's transport through a silo.</summary>
    public ICalls Through(SiloAddress relay, TimeSpan callTimeout) => new GrainCalls(
        new RelayedGrains(this, relay, local.SiloAddress),
        new GrainCallClientOptions { CallTimeout = callTimeout },
        gateways: 1,
        messaging.Value.MaxMessageBodySize,
        TimeProvider.System);

    private async Task<StoreResponse> Send(SiloAddress relay, RelayRequest request, CancellationToken cancellationToken)
    {
        // The response must reach this silo's own client, and not the calling grain, which may have been deactivated by then.
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        var cipher = new RelayCipher(_secret, relay);
        var sequence = Interlocked.Increment(ref _sequence);
        var encrypted = cipher.Encrypt(RelayCipher.Direction.Request, sequence, serializer.SerializeToArray(request));
        var member = Volatile.Read(ref _member);
        var response = await GetGrainService(relay).Exchange(member, sequence, encrypted, cancellationToken);
        if (response is [] && member != 0)
        {
            // A member that is cut off has no other way to learn of it, and its silo would stay active without a store.
            Volatile.Write(ref _member, 0);
            store.Server!.Fail($"member {member:x} has been removed from the cluster");
        }

        var plain = cipher.Decrypt(RelayCipher.Direction.Response, sequence, response);
        return plain is null ? NoResponse : serializer.Deserialize<StoreResponse>(plain)!;
    }

    private sealed class RelayedGrains(RelayClient client, SiloAddress relay, SiloAddress sender) : ICallGrains
    {
        public Task<StoreResponse> Call(int key, StoreRequest request, TimeSpan timeout, CancellationToken cancellationToken) =>
            client.Send(relay, new RelayRequest(RelayOperation.Call, sender, request, timeout), cancellationToken);

        public Task<StoreResponse> Open(Guid key, StoreRequest request, CancellationToken cancellationToken) =>
            client.Send(relay, new RelayRequest(RelayOperation.Open, sender, request, Stream: key), cancellationToken);

        public Task<StoreResponse> Read(Guid key, CancellationToken cancellationToken) =>
            client.Send(relay, new RelayRequest(RelayOperation.Read, sender, Stream: key), cancellationToken);

        public Task Close(Guid key) =>
            client.Send(relay, new RelayRequest(RelayOperation.Close, sender, Stream: key), CancellationToken.None);
    }
}
