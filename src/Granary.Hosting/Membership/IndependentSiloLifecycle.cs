using Orleans.Runtime;

namespace Granary.Hosting.Membership;

/// <summary>Orleans' silo lifecycle, without the steps that make a start depend on reaching every other silo.</summary>
/// <remarks>Orleans has no options for these, so they are found by name. LivenessTests fails if an upgrade changes one.</remarks>
/// <param name="probesSilos">Whether Orleans probes the other silos, and declares those that do not respond dead.</param>
internal class IndependentSiloLifecycle(ILogger<SiloLifecycleSubject> logger, ILocalSiloDetails silo, bool probesSilos)
    : SiloLifecycleSubject(logger, silo)
{
    protected const string MembershipAgent = "MembershipAgent";

    // Silos that respond need far less, and all publish their load periodically anyway.
    private static readonly TimeSpan LoadTimeout = TimeSpan.FromMilliseconds(250);

    public override IDisposable Subscribe(string observerName, int stage, ILifecycleObserver observer)
    {
        var skipped = new Step(static _ => Task.CompletedTask, static _ => Task.CompletedTask);
        return base.Subscribe(observerName, stage, observerName switch
        {
            MembershipAgent when stage == ServiceLifecycleStage.ValidateInitialConnectivity => skipped,
            "ClusterHealthMonitor" when !probesSilos => skipped,
            "DeploymentLoadPublisher" =>
                new Step(token => Task.WhenAny(observer.OnStart(token), Task.Delay(LoadTimeout, token)), observer.OnStop),
            _ => observer,
        });
    }

    protected sealed class Step(Func<CancellationToken, Task> start, Func<CancellationToken, Task> stop) : ILifecycleObserver
    {
        public Task OnStart(CancellationToken cancellationToken) => start(cancellationToken);

        public Task OnStop(CancellationToken cancellationToken) => stop(cancellationToken);
    }
}
