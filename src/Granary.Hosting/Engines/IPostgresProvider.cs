using Granary.Hosting.Lifetime;
using Granary.Settings;

namespace Granary.Hosting.Engines;

/// <summary>The PostgreSQL engine. It is an optional package, so that its driver does not constrain an application's own.</summary>
internal interface IPostgresProvider : IConnectionStringParser
{
    EngineModule CreateModule(ServerContext server, PeerNetwork network);
}
