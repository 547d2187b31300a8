using Granary.TestSupport;

namespace Granary.Benchmarks.Training;

/// <summary>Runs the server on the .NET runtime with every method instrumented, and reads the counts that the runtime writes when it exits.</summary>
internal static class InstrumentedServer
{
    // No precompiled code, and no method leaves the first tier, which is the instrumented one.
    private static readonly (string Name, string Value)[] Instrumentation =
        [("ReadyToRun", "0"), ("TieredPGO", "1"), ("TieredPGO_InstrumentOnlyHotCode", "0"), ("TC_CallCounting", "0"), ("TC_OnStackReplacement", "0"), ("WritePGOData", "1")];

    /// <summary>Creates the server without starting it.</summary>
    public static Server Create(params string[] flags) => Instrument(Server.NotStarted(Product.Granary, flags));

    /// <summary>Prepares a server that has not started.</summary>
    public static Server Instrument(Server server)
    {
        server.Flags.Add("--bcrypt-cost=4");
        server.Program = GranaryProgram.OnRuntime;
        server.Variables["DOTNET_PGODataPath"] = CountsFile(server);
        foreach (var (name, value) in Instrumentation)
        {
            server.Variables[$"DOTNET_{name}"] = value;
        }

        return server;
    }

    /// <summary>Stops the server, and returns one profile for each method.</summary>
    public static async Task<List<MethodProfile>> Stop(Server server, CancellationToken cancellationToken)
    {
        await server.Stop(cancellationToken);

        // The instantiations of a generic method have one name. The counts of the hottest go to the instantiation for reference types.
        return [.. MethodProfile.Read(await File.ReadAllTextAsync(CountsFile(server), cancellationToken))
            .OrderByDescending(static profile => profile.Heat)
            .DistinctBy(static profile => (profile.Name, profile.CodeBytes))];
    }

    private static string CountsFile(Server server) => Path.Combine(server.Home, "counts");
}
