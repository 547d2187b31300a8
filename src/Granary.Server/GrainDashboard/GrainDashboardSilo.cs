using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Dashboard;

namespace Granary.Server.GrainDashboard;

/// <summary>Puts what Orleans' dashboard shows on the silo: a filter of grain calls, and grains that gather the figures.</summary>
internal static class GrainDashboardSilo
{
    /// <param name="silo">The silo.</param>
    /// <param name="isAlone">Whether it has no others beside it.</param>
    public static void AddGrainDashboard(this ISiloBuilder silo, bool isAlone)
    {
        // A stream of the log would go on after its user has signed out.
        silo.AddDashboard(static dashboard => dashboard.HideTrace = true);

        // Orleans tells silos only once to begin to count: one that joins later, or is told after one that does not answer, would never begin.
        silo.Configure<GrainProfilerOptions>(profiler => profiler.TraceAlways = !isAlone);

        // At its start it calls a grain that may have been on a silo that has died: the ports of clients are not to wait until that is known.
        var start = silo.Services.Last(static service => service.ServiceType == typeof(IHostedService));
        silo.Services.Remove(start);
        silo.Services.AddHostedService(services => new InBackground((IHostedService)start.ImplementationFactory!(services)));
        if (!RuntimeFeature.IsDynamicCodeSupported)
        {
            var profiler = silo.Services.Last(static service => service.ServiceType == typeof(IIncomingGrainCallFilter));
            silo.Services.Remove(profiler);
            silo.Services.AddSingleton<IIncomingGrainCallFilter>(services =>
                new ProfilingByInterface((IIncomingGrainCallFilter)ActivatorUtilities.CreateInstance(services, profiler.ImplementationType!)));
        }
    }

    /// <summary>
    /// Leaves out the grains of the dashboard where it is off: silos of the cluster that have it would find them here, where nothing is that they need. A
    /// program with grains of its own may have added it by itself.
    /// </summary>
    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Classes are only taken out.")]
    public static void LeaveOutGrainsOfNoDashboard(this ISiloBuilder silo) =>
        silo.Services.AddOptions<GrainTypeOptions>().PostConfigure<IServiceProviderIsService>(static (types, services) =>
        {
            if (!services.IsService(typeof(IConfigureOptions<DashboardOptions>)))
            {
                types.Classes.RemoveWhere(static type => type.Assembly == typeof(DashboardOptions).Assembly);
            }
        });

    private sealed class InBackground(IHostedService start) : BackgroundService
    {
        protected override Task ExecuteAsync(CancellationToken stoppingToken) => start.StartAsync(stoppingToken);
    }
}
