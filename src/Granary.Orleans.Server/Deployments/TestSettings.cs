using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Configuration.CommandLine;
using Microsoft.Extensions.Configuration.Memory;

namespace Granary.Orleans.Server.Deployments;

/// <summary>Keeps a test from the data, the cluster and the ports that the application's files and environment name.</summary>
internal static class TestSettings
{
    // By the first word of a flag.
    private static readonly string[] Locations =
        ["engine", "data", "backup", "restore", "initial", "listen", "advertise", "postgres", "secret", "force", "read", "raft", "strict"];

    /// <summary>Returns the flags of a test's store. It is in memory, unless the test's own code chooses an engine or a cluster.</summary>
    /// <exception cref="OrleansConfigurationException">A setting is wrong.</exception>
    public static Dictionary<string, string> Read(IConfiguration configuration, string contentRoot)
    {
        var ofTest = SettingsSection.Read(SetInCode(configuration), contentRoot);
        var flags = SettingsSection.Read(configuration, contentRoot).Where(static flag => !IsLocation(flag.Key)).ToDictionary();
        if (!ofTest.ContainsKey("engine") && !ofTest.ContainsKey("initial-cluster"))
        {
            flags["engine"] = "memory";
            return flags;
        }

        var isInMemory = "memory".Equals(ofTest.GetValueOrDefault("engine"), StringComparison.OrdinalIgnoreCase);
        return isInMemory || ofTest.ContainsKey("data-dir")
            ? flags.Concat(ofTest.Where(static flag => IsLocation(flag.Key))).ToDictionary()
            : throw new OrleansConfigurationException(
                "A test that chooses Granary's engine or cluster must also set Granary:DataDir in its code, such as by UseSetting(). " +
                "It would otherwise open the application's data.");
    }

    private static bool IsLocation(string flag) => Locations.Contains(flag.Split('-')[0]) || UnusedTls.FlagNames.Contains(flag);

    private static IConfigurationRoot SetInCode(IConfiguration configuration)
    {
        Dictionary<string, string?> values = [];
        var keys = configuration.GetSection("Granary").AsEnumerable().Select(static setting => setting.Key).ToList();
        foreach (var source in ProvidersOf(configuration).Where(IsOfCode))
        {
            foreach (var key in keys)
            {
                values[key] = source.TryGet(key, out var value) ? value : values.GetValueOrDefault(key);
            }
        }

        return new ConfigurationBuilder().AddInMemoryCollection(values.Where(static one => one.Value is not null)).Build();
    }

    // Any other source, such as a file, the environment or a vault, is one that the application reads in production too.
    private static bool IsOfCode(IConfigurationProvider source) =>
        source is MemoryConfigurationProvider or CommandLineConfigurationProvider;

    private static IEnumerable<IConfigurationProvider> ProvidersOf(IConfiguration configuration) =>
        ((configuration as IConfigurationRoot)?.Providers ?? []).SelectMany(
            static provider => provider is ChainedConfigurationProvider chained ? ProvidersOf(chained.Configuration) : [provider]);
}
