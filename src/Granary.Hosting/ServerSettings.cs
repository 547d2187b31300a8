using System.Collections;
using Granary.Replication.Postgres.ConnectionStrings;
using Granary.Settings;

namespace Granary.Hosting;

/// <summary>Reads a server's settings, including those that only an engine can parse.</summary>
internal static class ServerSettings
{
    /// <inheritdoc cref="SettingsReader.Read"/>
    public static ServerOptions Read(
        IReadOnlyDictionary<string, string> flags, string? configFile, IDictionary environment, Action<string> warn) =>
        SettingsReader.Read(flags, configFile, environment, new ConnectionStringParser(), warn);

    private sealed class ConnectionStringParser : IConnectionStringParser
    {
        public bool IsIn(IDictionary environment) => PostgresConnectionString.IsIn(environment);

        public bool MayContainPassword(string text) => PostgresConnectionString.MayContainPassword(text);

        public string Normalize(string text, IDictionary environment) => PostgresConnectionString.Normalize(text, environment);
    }
}
