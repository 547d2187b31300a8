using Granary.Orleans;
using Orleans.Hosting;

namespace Application;

/// <summary>The calls of an application that sees both classes of extension methods. They must not be ambiguous.</summary>
internal static class CallsWithUsing
{
    public static void Add(ISiloBuilder silo) =>
        silo.AddGranaryGrainStorage("b").AddGranaryGrainStorage("c", static options => options.PieceBytes = 1000);
}
