using Granary.Streams.Registry;

namespace Granary.Streams.Hosting;

/// <summary>Records where new implicit subscriptions start, before a startup task or a grain of this silo can write.</summary>
internal sealed class ImplicitSubscriptionStart(ImplicitBindings bindings, CheckpointStore checkpoints)
    : ILifecycleParticipant<ISiloLifecycle>
{
    public void Participate(ISiloLifecycle lifecycle) =>
        lifecycle.Subscribe(nameof(ImplicitSubscriptionStart), ServiceLifecycleStage.ApplicationServices - 1, RecordStarts);

    private async Task RecordStarts(CancellationToken cancellationToken)
    {
        foreach (var binding in bindings.All)
        {
            await checkpoints.StartOf(binding, cancellationToken);
        }
    }
}
