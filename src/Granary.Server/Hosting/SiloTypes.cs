using Orleans.Serialization;
using Orleans.Serialization.Serializers;

namespace Granary.Server.Hosting;

/// <summary>
/// The thousands of types that Orleans looks at when a silo is made: a quarter of a start. They depend on no setting. So another processor loads them while the
/// command line is read, and the silo finds them loaded.
/// </summary>
internal static class SiloTypes
{
    public static void BeginLoading()
    {
        if (Environment.ProcessorCount > 1)
        {
            // Nobody waits for it. What fails here fails again when the silo is made, and is told then.
            _ = Task.Run(Load);
        }
    }

    private static void Load()
    {
        using var services = new ServiceCollection().AddSerializer().BuildServiceProvider();
        services.GetRequiredService<CodecProvider>();
    }
}
