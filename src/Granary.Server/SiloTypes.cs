using Orleans.Serialization;
using Orleans.Serialization.Serializers;

namespace Granary.Server;

/// <summary>
/// Preloads the thousands of types that Orleans inspects when it builds a silo, which takes a quarter of the start-up time. They depend on no setting, so
/// another CPU loads them while the command line is parsed.
/// </summary>
internal static class SiloTypes
{
    public static void BeginLoading()
    {
        if (Environment.ProcessorCount > 1)
        {
            // Not awaited. A failure here recurs when the silo is built, and is reported then.
            _ = Task.Run(Load);
        }
    }

    private static void Load()
    {
        using var services = new ServiceCollection().AddSerializer().BuildServiceProvider();
        services.GetRequiredService<CodecProvider>();
    }
}
