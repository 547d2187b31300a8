using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Runtime;
using Orleans.Runtime.Services;
using Orleans.Services;

namespace Granary.Orleans.Due;

/// <summary>Lets other silos read this one's clock. The aliases are a wire format between releases.</summary>
[Alias("granary.clock")]
internal interface IClockService : IGrainService
{
    [Alias("read")]
    Task<ClockReading> Read();
}

/// <inheritdoc cref="IClockService"/>
internal sealed class ClockService(GrainId id, Silo silo, ILoggerFactory loggers, ClusterClock clock)
    : GrainService(id, silo, loggers), IClockService
{
    public Task<ClockReading> Read() => Task.FromResult(clock.Read());

    // It owns no part of the ring.
    public override Task Start() => Task.CompletedTask;

    public override Task Stop() => Task.CompletedTask;

    internal sealed class Client(IServiceProvider services) : GrainServiceClient<IClockService>(services)
    {
        public IClockService Of(SiloAddress silo) => GetGrainService(silo);
    }
}
