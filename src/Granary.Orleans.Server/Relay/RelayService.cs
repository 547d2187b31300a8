namespace Granary.Orleans.Server.Relay;

/// <summary>The address of a silo's <see cref="RelayServer"/>. Unlike a grain, it is reachable while the silo starts and stops.</summary>
internal sealed class RelayService(GrainId id, Silo silo, ILoggerFactory loggers, RelayServer server)
    : GrainService(id, silo, loggers), IRelayService
{
    // Outside the service's turns, so that calls run in parallel, and the store's silo does not take the service for one of its own.
    public Task<byte[]?> Exchange(ulong member, long sequence, byte[] request, CancellationToken cancellationToken) =>
        Task.Run(() => server.Exchange(member, sequence, request, cancellationToken), CancellationToken.None);

    // It owns no part of the ring.
    public override Task Start() => Task.CompletedTask;

    public override Task Stop() => Task.CompletedTask;
}
