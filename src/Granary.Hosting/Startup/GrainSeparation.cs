using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Granary.Grains.KeyRanges;
using Granary.Streams;
using Granary.WebConsole.GrainDashboard;
using Orleans.Configuration;
using Orleans.Dashboard;
using Orleans.Serialization.Configuration;

namespace Granary.Hosting.Startup;

/// <summary>Gives the store's silo and an application's only their own grains. Orleans finds those of all assemblies for both.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Classes are only removed.")]
internal static class GrainSeparation
{
    private static readonly HashSet<Assembly> OfStore = [typeof(KeyRangeOptions).Assembly, typeof(GrainSeparation).Assembly];

    // The further ones that a plain member has grains from.
    private static readonly HashSet<Assembly> Libraries =
        [typeof(Silo).Assembly, typeof(DashboardOptions).Assembly, typeof(DurableSubscriptionOptions).Assembly];

    public static void KeepApplication(ISiloBuilder silo)
    {
        RemoveGrains(silo, OfStore.Contains);

        // Orleans' dashboard lists these classes, and not the silo's.
        silo.Services.PostConfigure<TypeManifestOptions>(
            static types => types.InterfaceImplementations.RemoveWhere(static grain => OfStore.Contains(grain.Assembly)));
    }

    public static void KeepStore(ISiloBuilder silo) =>
        RemoveGrains(silo, static assembly => !OfStore.Contains(assembly) && !Libraries.Contains(assembly));

    private static void RemoveGrains(ISiloBuilder silo, Func<Assembly, bool> isRemoved)
    {
        silo.LeaveOutGrainsOfNoDashboard();
        silo.Services.PostConfigure<GrainTypeOptions>(grains => grains.Classes.RemoveWhere(grain => isRemoved(grain.Assembly)));
    }
}
