using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Dashboard;

namespace Granary.WebConsole.GrainDashboard;

/// <summary>Adds the Orleans dashboard's data sources to the silo: a grain call filter, and the grains that collect statistics.</summary>
internal static class GrainDashboardSilo
{
    /// <param name="silo">The silo.</param>
    /// <param name="isAlone">Whether it is the only silo.</param>
    /// <returns>Whether it has found the dashboard's hosted service, and moved its start to the background.</returns>
    public static bool AddGrainDashboard(this ISiloBuilder silo, bool isAlone)
    {
        var earlier = silo.Services.ToHashSet();

        // A log stream would continue after its user has signed out.
        silo.AddDashboard(static dashboard => dashboard.HideTrace = true);

        // Orleans enables profiling only once. A silo that joins later, or is notified after one that does not respond, would never start.
        silo.Configure<GrainProfilerOptions>(profiler => profiler.TraceAlways = !isAlone);

        if (!RuntimeFeature.IsDynamicCodeSupported)
        {
            var profiler = silo.Services.Last(static service => service.ServiceType == typeof(IIncomingGrainCallFilter));
            silo.Services.Remove(profiler);
            silo.Services.AddSingleton<IIncomingGrainCallFilter>(services =>
                new ProfilingByInterface((IIncomingGrainCallFilter)ActivatorUtilities.CreateInstance(services, profiler.ImplementationType!)));
        }

        // At startup the dashboard calls a grain that may have been on a dead silo. The client ports must not wait until that silo is
        // declared dead.
        var start = silo.Services.Except(earlier).LastOrDefault(static service => service.ServiceType == typeof(IHostedService));
        if (start?.ImplementationFactory is not { } create)
        {
            return false;
        }

        silo.Services.Remove(start);
        silo.Services.AddHostedService(services => new InBackground((IHostedService)create(services)));
        return true;
    }

    /// <summary>
    /// Removes the dashboard's grains if it is disabled. Otherwise other silos could place them here, where their services are missing. An embedding
    /// application may have added the dashboard itself.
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
