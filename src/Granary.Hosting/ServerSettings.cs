using System.Collections;
using Granary.Hosting.Engines;
using Granary.Settings;

namespace Granary.Hosting;

/// <summary>Reads a server's settings, including those that only an engine can parse.</summary>
internal static class ServerSettings
{
    /// <inheritdoc cref="SettingsReader.Read"/>
    public static ServerOptions Read(
        IReadOnlyDictionary<string, string> flags, string? configFile, IDictionary environment, Action<string> warn) =>
        SettingsReader.Read(flags, configFile, environment, EngineModules.LoadPostgres, warn);
}
