using Granary.Hosting.Internals;
using Orleans.Runtime;

namespace Granary.Hosting.Membership;

/// <summary>Orleans' silo lifecycle, without the steps that make a start depend on reaching every other silo.</summary>
/// <remarks>Orleans has no options for these, so they are found by name.</remarks>
/// <param name="probesSilos">Whether Orleans probes the other silos, and declares those that do not respond dead.</param>
internal sealed class IndependentSiloLifecycle(ILoggerFactory loggers, ILocalSiloDetails silo, bool probesSilos)
    : SiloLifecycleSubject(loggers.CreateLogger<SiloLifecycleSubject>(), silo)
{
    private const string MembershipAgent = OrleansInternals.MembershipAgentName;

    // Silos that respond need far less, and all publish their load periodically anyway.
    private static readonly TimeSpan LoadTimeout = TimeSpan.FromMilliseconds(250);

    private readonly List<(string Name, int Stage)> _steps = [];

    public override IDisposable Subscribe(string observerName, int stage, ILifecycleObserver observer)
    {
        _steps.Add((observerName, stage));
        var skipped = new Step(static _ => Task.CompletedTask, static _ => Task.CompletedTask);
        return base.Subscribe(observerName, stage, observerName switch
        {
            MembershipAgent when stage == ServiceLifecycleStage.ValidateInitialConnectivity => skipped,
            OrleansInternals.HealthMonitorName when !probesSilos => skipped,
            OrleansInternals.LoadPublisherName =>
                new Step(token => Task.WhenAny(observer.OnStart(token), Task.Delay(LoadTimeout, token)), observer.OnStop),
            _ => observer,
        });
    }

    public override Task OnStart(CancellationToken cancellationToken)
    {
        OrleansInternals.ConnectivityStep.Report(HasStep(MembershipAgent, ServiceLifecycleStage.ValidateInitialConnectivity), loggers);
        OrleansInternals.HealthMonitorStep.Report(probesSilos || HasStep(OrleansInternals.HealthMonitorName), loggers);
        OrleansInternals.LoadPublisherStep.Report(HasStep(OrleansInternals.LoadPublisherName), loggers);
        return base.OnStart(cancellationToken);
    }

    private bool HasStep(string name, int? stage = null) =>
        _steps.Exists(step => step.Name == name && (stage is null || step.Stage == stage));

    private sealed class Step(Func<CancellationToken, Task> start, Func<CancellationToken, Task> stop) : ILifecycleObserver
    {
        public Task OnStart(CancellationToken cancellationToken) => start(cancellationToken);

        public Task OnStop(CancellationToken cancellationToken) => stop(cancellationToken);
    }
}
