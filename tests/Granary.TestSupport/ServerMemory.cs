using System.Globalization;

namespace Granary.TestSupport;

/// <summary>Measures the memory of a server's process.</summary>
public static class ServerMemory
{
    /// <summary>Starts a server whose garbage does not accumulate when a busy machine starves the background GC.</summary>
    public static async Task<Server> Start(CancellationToken cancellationToken, params string[] flags)
    {
        var server = Server.NotStarted(Product.Granary, flags);
        server.Variables["DOTNET_gcConcurrent"] = "0";
        await server.StartAgain(cancellationToken);
        return server;
    }

    /// <summary>The current resident bytes.</summary>
    public static long Resident(Server server) => Read(server, "VmRSS");

    /// <summary>The resident bytes that no file backs, which a control group cannot reclaim.</summary>
    public static long Anonymous(Server server) => Read(server, "RssAnon");

    /// <summary>The peak resident bytes since <see cref="ForgetPeak"/>.</summary>
    public static long Peak(Server server) => Read(server, "VmHWM");

    public static void ForgetPeak(Server server) => File.WriteAllText($"{server.ProcessDirectory}/clear_refs", "5");

    private static long Read(Server server, string name)
    {
        var line = File.ReadLines($"{server.ProcessDirectory}/status")
            .Single(line => line.StartsWith(name + ":", StringComparison.Ordinal));
        return long.Parse(line.Split(' ', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)[^2].Trim(), CultureInfo.InvariantCulture) << 10;
    }
}
