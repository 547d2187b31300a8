using System.Diagnostics.CodeAnalysis;
using Granary.Hosting.Internals;
using Orleans.Metadata;

namespace Granary.Hosting.SharedSilo;

/// <summary>Lets the store's grains run while the silo is joining or shutting down, and ends all other grains as Orleans would.</summary>
/// <remarks>
/// Orleans' catalog asks for the silo's status without naming the grain. It therefore sees an active silo, and a grain that it should have
/// refused is deactivated before its activation begins. Orleans then forwards that grain's calls to another silo.
/// </remarks>
internal sealed class ActivationGate(
    ISiloStatusOracle silos, StoreGrainTypes storeGrains, IEnumerable<KeyValuePair<GrainId, IGrainContext>> activations)
    : DelegatingOracle(silos), IConfigureGrainContextProvider, IConfigureGrainContext
{
    // Orleans' own limit.
    private static readonly ParallelOptions Concurrency = new() { MaxDegreeOfParallelism = Environment.ProcessorCount * 512 };
    private static readonly DeactivationReason ShuttingDown = new(DeactivationReasonCode.ShuttingDown, "This process is terminating.");

    private volatile bool _isStoreRunning;
    private volatile bool _isDraining;

    /// <summary>The number of grains that had not finished deactivating at the shutdown timeout.</summary>
    public int InterruptedGrains { get; private set; }

    public override SiloStatus CurrentStatus =>
        _isStoreRunning && base.CurrentStatus != SiloStatus.Dead ? SiloStatus.Active : base.CurrentStatus;

    public static void AddTo(IServiceCollection services)
    {
        var directory = OrleansInternals.ActivationDirectory.FindIn(services).ServiceType;
        services.AddSingleton(
            provider => ActivatorUtilities.CreateInstance<ActivationGate>(provider, provider.GetRequiredService(directory)));
        services.AddSingleton<IConfigureGrainContextProvider>(static provider => provider.GetRequiredService<ActivationGate>());
        services.ReplaceOracle<ActivationGate>(OrleansInternals.Catalog);
    }

    public void SetStoreRunning(bool isRunning) => _isStoreRunning = isRunning;

    /// <summary>Deactivates all grains but the store's. It returns when they have ended, or when the token is canceled.</summary>
    public async Task Drain(CancellationToken cancellationToken)
    {
        _isDraining = true;
        var grains = activations.Where(one => !one.Key.IsSystemTarget() && !storeGrains.Contains(one.Key.Type)).ToList();
        var unfinished = grains.Count;
        var draining = Parallel.ForEachAsync(grains, Concurrency, async (grain, _) =>
        {
            grain.Value.Deactivate(ShuttingDown, cancellationToken);
            await grain.Value.Deactivated;

            // After the timeout, Orleans ends a grain without waiting for its OnDeactivateAsync.
            if (!cancellationToken.IsCancellationRequested)
            {
                Interlocked.Decrement(ref unfinished);
            }
        });
        await draining.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        InterruptedGrains = Math.Max(InterruptedGrains, Volatile.Read(ref unfinished));
    }

    public bool TryGetConfigurator(
        GrainType grainType, GrainProperties properties, [NotNullWhen(true)] out IConfigureGrainContext? configurator)
    {
        configurator = storeGrains.Contains(grainType) ? null : this;
        return configurator is not null;
    }

    public void Configure(IGrainContext context)
    {
        if (_isDraining || base.CurrentStatus.IsTerminating())
        {
            context.Deactivate(ShuttingDown, CancellationToken.None);
        }
    }
}
