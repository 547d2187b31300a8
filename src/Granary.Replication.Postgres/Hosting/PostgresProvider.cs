using System.Collections;
using Granary.Hosting.Engines;
using Granary.Hosting.Lifetime;
using Granary.Replication.Postgres.ConnectionStrings;

namespace Granary.Replication.Postgres.Hosting;

/// <summary>The entry point of this package. <see cref="EngineModules"/> finds it by its name.</summary>
internal sealed class PostgresProvider : IPostgresProvider
{
    public bool IsIn(IDictionary environment) => PostgresConnectionString.IsIn(environment);

    public string Normalize(string text, IDictionary environment) => PostgresConnectionString.Normalize(text, environment);

    public EngineModule CreateModule(ServerContext server, PeerNetwork network) => new PostgresModule(server, network);
}
