namespace Granary.Settings;

/// <summary>Selects the Raft engine when the settings or the data directory call for it, and checks that the cluster settings fit the engine.</summary>
internal static class EngineChoice
{
    private static readonly string[] RaftFlags =
    [
        "initial-cluster", "initial-cluster-state", "initial-cluster-token", "initial-cluster-wait", "strict-reconfig-check",
        "raft-log-bytes",
    ];

    /// <exception cref="SettingsException">The settings contradict the engine that they name.</exception>
    public static ServerOptions BySettings(ServerOptions options, List<Setting> settings, Action<string> warn)
    {
        var raft = options.Raft;
        if (raft.IsReadReplica && raft.IsWitness)
        {
            throw new SettingsException("--read-replica and --witness exclude each other: a witness votes, and serves no clients");
        }

        var cause = raft.IsWitness ? "witness"
            : raft.IsReadReplica ? "read-replica"
            : options.Engine == Engine.Postgres ? (raft.ForcesNewCluster ? "force-new-cluster" : null)
            : raft.NamesSeveralMembers ? "initial-cluster"
            : raft.IsJoining ? "initial-cluster-state"
            : null;
        if (cause is not null && options.Engine != Engine.Raft && settings.FindLast(static setting => setting.Flag.Name == "engine") is { } engine)
        {
            throw new SettingsException(
                $"{settings.FindLast(setting => setting.Flag.Name == cause)!.Source}: asks for a member of a Raft cluster, but {engine.Source} is {engine.Value}: remove one of the two");
        }

        if (options.Engine == Engine.Postgres)
        {
            settings.FindAll(static setting => RaftFlags.Contains(setting.Flag.Name)).ForEach(setting => warn($"{setting.Source} has no meaning with --engine=postgres and is ignored"));
        }

        return cause is not null || options.Engine == Engine.Raft ? AsRaft(options) : options.IsCluster ? WithPeerChecks(options) : options;
    }

    /// <exception cref="SettingsException">The peer settings cannot be used.</exception>
    public static ServerOptions AsRaft(ServerOptions options)
    {
        if (options.ListenPeerUrls.Count == 0 || options.ListenPeerUrls.Any(static url => url.EndPoint is null))
        {
            throw new SettingsException("--listen-peer-urls: specify an address and a port, such as http://10.0.0.1:2380");
        }

        RaftSettings.InitialClusterOf(options);
        return WithPeerChecks(options with { Engine = Engine.Raft });
    }

    private static ServerOptions WithPeerChecks(ServerOptions options) => options with { Advisories = [.. options.Advisories, .. TlsChecks.OfPeers(options)] };
}
