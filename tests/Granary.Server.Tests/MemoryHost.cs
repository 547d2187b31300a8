namespace Granary.Server.Tests;

/// <summary>Starts a <see cref="GranaryHost"/> without a data directory, in which a test can replace services.</summary>
internal static class MemoryHost
{
    private const string AnyPort = "http://127.0.0.1:0";

    public static Task<GranaryHost> Start(Action<ISiloBuilder>? configure, params (string Name, string Value)[] settings)
    {
        Dictionary<string, string> all = new() { ["engine"] = "memory", ["log-level"] = "error" };
        all["listen-client-urls"] = all["advertise-client-urls"] = AnyPort;
        Array.ForEach(settings, setting => all[setting.Name] = setting.Value);
        return Task.Run(() => GranaryHost.Start(all, configure, TestContext.Current.CancellationToken));
    }
}
