using System.CommandLine;
using Granary.Hosting.Configuration;

namespace Granary.Server.Commands;

/// <summary>
/// The flags of etcdutl's restore that identify the restored member. A Granary data directory stores none of this; the server receives it at each start. The
/// flags are therefore validated as etcdutl does, and included in the suggested serve command.
/// </summary>
internal sealed class RestoredMember
{
    private const string DefaultName = "default";
    private const string DefaultUrl = "http://localhost:2380";

    private readonly Option<string> _name = new("--name") { Description = "Name of the member, for `granary serve --name`.", HelpName = "NAME", DefaultValueFactory = static _ => DefaultName };
    private readonly Option<string> _cluster = new("--initial-cluster")
    {
        Description = "The restored member. Only one is allowed.",
        HelpName = "NAME=URL,...",
        DefaultValueFactory = static _ => $"{DefaultName}={DefaultUrl}",
    };

    private readonly Option<string> _urls = new("--initial-advertise-peer-urls")
    {
        Description = "Peer URLs of the member, as in --initial-cluster.",
        HelpName = "URL,...",
        DefaultValueFactory = static _ => DefaultUrl,
    };

    // Each restore creates a cluster with a new ID, regardless of the token.
    private readonly Option<string> _token = new("--initial-cluster-token") { Description = "Accepted for compatibility with etcdutl. Every restore creates a new cluster ID.", HelpName = "TOKEN" };
    private readonly Option<string> _walDirectory = new("--wal-dir") { Description = "Accepted for compatibility with etcdutl, and ignored.", HelpName = "DIR", Hidden = true };
    private readonly Option<ulong> _mapSize = new("--initial-memory-map-size") { Description = "Accepted for compatibility with etcdutl, and ignored.", Hidden = true };

    public void AddTo(Command command)
    {
        foreach (var option in (Option[])[_name, _cluster, _urls, _token, _walDirectory, _mapSize])
        {
            command.Options.Add(option);
        }
    }

    /// <summary>Validates the flags, and returns the arguments to add to the serve command.</summary>
    /// <exception cref="SettingsException">The flags contradict each other, or name more than one member.</exception>
    public string Check(ParseResult parsed)
    {
        var name = parsed.GetValue(_name)!;
        var cluster = parsed.GetValue(_cluster)!;
        var advertised = parsed.GetValue(_urls)!;
        var members = cluster.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            .Select(entry => entry.Split('=', 2) is [var member, var url]
                ? (Member: member, Url: url)
                : throw new SettingsException($"--initial-cluster: \"{entry}\" is not NAME=URL"))
            .ToLookup(static entry => entry.Member, static entry => entry.Url.TrimEnd('/'));
        if (!members.Contains(name))
        {
            throw new SettingsException($"couldn't find local name \"{name}\" in the initial cluster configuration");
        }

        if (members.Count > 1)
        {
            throw new SettingsException(
                $"--initial-cluster names {members.Count} members, but a restore creates one: list only {name}, and restore on one machine");
        }

        var urls = advertised.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries).Select(static url => url.TrimEnd('/'));
        if (!members[name].Order(StringComparer.Ordinal).SequenceEqual(urls.Order(StringComparer.Ordinal)))
        {
            throw new SettingsException($"--initial-cluster has {cluster} but missing from --initial-advertise-peer-urls={advertised}");
        }

        if (parsed.GetValue(_walDirectory) is { } directory)
        {
            Console.Error.WriteLine($"granary: warning: --wal-dir {directory} has no meaning here: the log is stored in the data directory's log folder");
        }

        return (name == DefaultName ? "" : $" --name {name}") + (advertised == DefaultUrl ? "" : $" --initial-advertise-peer-urls {advertised}");
    }
}
