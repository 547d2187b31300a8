using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Settings;

namespace Granary.Hosting.Engines;

/// <summary>Chooses the engine of a store.</summary>
internal static class EngineModules
{
    /// <summary>As in etcd, a member's data directory takes precedence over the flags of the first start.</summary>
    /// <exception cref="SettingsException">The peer settings cannot be used.</exception>
    public static ServerOptions ByDirectory(ServerOptions options)
    {
        var raft = DataDirectory.RaftIn(options.EffectiveDataDirectory);
        var hasGrown = options.Engine == Engine.Embedded && (raft.Exists || raft.HasAddedMember);
        return hasGrown ? EngineChoice.AsRaft(options) : options;
    }

    public static EngineModule For(ServerContext server, PeerNetwork network) => server.Options.Engine switch
    {
        Engine.Memory => new MemoryModule(server, network),
        Engine.Postgres => LoadPostgres().CreateModule(server, network),
        Engine.Raft => new RaftModule(server, network),
        _ => new EmbeddedModule(server, network),
    };

    /// <exception cref="SettingsException">The program lacks the package.</exception>
    public static IPostgresProvider LoadPostgres()
    {
        // The name is a constant, so the native build keeps the type.
        var type = Type.GetType("Granary.Replication.Postgres.Hosting.PostgresProvider, Granary.Replication.Postgres")
            ?? throw new SettingsException("--engine=postgres needs the package Granary.Postgres: add it to the program's project");
        return (IPostgresProvider)Activator.CreateInstance(type)!;
    }
}
