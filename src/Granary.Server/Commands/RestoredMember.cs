using System.CommandLine;
using Granary.Replication.Engines;
using Granary.Settings;

namespace Granary.Server.Commands;

/// <summary>
/// The flags of etcdutl's restore that identify the restored member. With several members, they become the Raft state of the data directory. A single server
/// stores none of this, so they are only validated as etcdutl does, and included in the suggested serve command.
/// </summary>
internal sealed class RestoredMember
{
    private const string DefaultName = "default";
    private const string DefaultUrl = "http://localhost:2380";

    private readonly Option<string> _name = new("--name") { Description = "Name of the member, for `granary serve --name`.", HelpName = "NAME", DefaultValueFactory = static _ => DefaultName };
    private readonly Option<string> _cluster = new("--initial-cluster")
    {
        Description = "All members of the new cluster. With several, run the same restore on each.",
        HelpName = "NAME=URL,...",
        DefaultValueFactory = static _ => $"{DefaultName}={DefaultUrl}",
    };

    private readonly Option<string> _urls = new("--initial-advertise-peer-urls")
    {
        Description = "Peer URLs of the member, as in --initial-cluster.",
        HelpName = "URL,...",
        DefaultValueFactory = static _ => DefaultUrl,
    };

    private readonly Option<string> _token = new("--initial-cluster-token") { Description = "Distinguishes a cluster of several members from others. A single server always gets a new cluster ID.", HelpName = "TOKEN" };
    private readonly Option<string> _walDirectory = new("--wal-dir") { Description = "Accepted for compatibility with etcdutl, and ignored.", HelpName = "DIR", Hidden = true };
    private readonly Option<string> _mapSize = new("--initial-memory-map-size")
    {
        Description = "Accepted for compatibility with etcdutl, and ignored.",
        Hidden = true,
    };

    public void AddTo(Command command)
    {
        foreach (var option in (Option[])[_name, _cluster, _urls, _token, _walDirectory, _mapSize])
        {
            command.Options.Add(option);
        }
    }

    /// <summary>Validates the flags, and returns the arguments to add to the serve command, and the settings of a member of a new cluster.</summary>
    /// <exception cref="SettingsException">The flags contradict each other.</exception>
    public (string Arguments, ServerOptions? Founder) Check(ParseResult parsed)
    {
        var name = parsed.GetValue(_name)!;
        var advertised = parsed.GetValue(_urls)!;
        var member = new ServerOptions
        {
            Name = name,
            InitialAdvertisePeerUrls = advertised.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries),
            Raft = new RaftSettings { InitialCluster = parsed.GetValue(_cluster), Token = parsed.GetValue(_token) ?? InitialCluster.DefaultToken },
        };
        if (RaftSettings.InitialClusterOf(member).ErrorOf(name, RaftSettings.PeerUrlsOf(member)) is { } error)
        {
            throw new SettingsException(error);
        }

        if (parsed.GetValue(_walDirectory) is { } directory)
        {
            Console.Error.WriteLine($"granary: warning: --wal-dir {directory} has no meaning here: the log is stored in the data directory's log folder");
        }

        var arguments = (name == DefaultName ? "" : $" --name {name}") + (advertised == DefaultUrl ? "" : $" --initial-advertise-peer-urls {advertised}");
        return member.Raft.NamesSeveralMembers ? (arguments + " --listen-peer-urls URL", member) : (arguments, null);
    }
}
