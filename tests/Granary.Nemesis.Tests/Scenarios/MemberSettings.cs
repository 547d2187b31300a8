using System.Security.Cryptography;
using Granary.Nemesis.Tests.Faults;
using static Granary.Nemesis.Tests.Scenarios.Feature;

namespace Granary.Nemesis.Tests.Scenarios;

/// <summary>Turns a scenario's features into the flags and variables of its members.</summary>
/// <param name="directory">A directory that all members share, for keys and the backup.</param>
internal sealed class MemberSettings(Scenario scenario, string directory)
{
    public const long SmallHeapBytes = 384 << 20;

    private const long FarTooSmallQuota = 64 << 10;

    private readonly Random _random = scenario.RandomOf(part: 1);
    private readonly string _tokens = scenario.Has(JsonWebTokens) ? NewJsonWebTokens(directory) : "simple";

    /// <summary>The CA of all certificates; null without TLS.</summary>
    public Authority? Authority { get; } = scenario.Has(Tls) ? new Authority(directory, "nemesis") : null;

    public string BackupUrl => Path.Combine(directory, "backup");

    /// <summary>The flags that a member needs from its creation, because they determine its URLs.</summary>
    public string[] CommonFlags => Authority is not null && scenario.Engine != Engine.Embedded ? [Server.SecurePeers] : [];

    /// <summary>Configures a member, and returns the URL for the load. The nemesis' own calls need no TLS.</summary>
    /// <param name="index">The voters come first, and the read replicas after them.</param>
    public string Apply(Server server, int index)
    {
        var flags = server.Flags;
        flags.Add("--bcrypt-cost=4");
        flags.Add($"--auth-token={_tokens}");
        flags.Add($"--quota-backend-bytes={(HasTooSmallQuota(index) ? FarTooSmallQuota : scenario.QuotaBytes)}");
        AddIf(scenario.Engine == Engine.Raft, "--engine=raft");
        AddIf(scenario.HasStores, "--store-repair-delay=8s");
        AddIf(IsWitness(index), "--witness");
        AddIf(scenario.Has(Backup), $"--backup-url={BackupUrl}", "--backup-interval=500ms");
        AddIf(IsOn(ShortLog), scenario.Engine == Engine.Raft ? "--raft-log-bytes=200000" : "--postgres-snapshot-bytes=50000");
        AddIf(IsOn(LeaseCheckpoints), "--feature-gates=LeaseCheckpoint=true");
        AddIf(IsOn(LeaseReads), "--leader-lease-reads");
        AddIf(IsOn(AutoCompaction), $"--auto-compaction-retention={Scenario.Retention.Seconds}s");
        AddIf(IsOn(RangeChurn), "--range-churn-interval=50ms");
        AddIf(IsOn(UnequalSettings) && !OverloadsSmallMemtables(), "--store-memory-bytes=32MiB");
        AddIf(IsOn(UnequalSettings), "--watch-stream-buffer-bytes=64KiB");

        // One slow reader can then hold the whole watch budget, and a large revision exceeds it.
        AddIf(scenario.Has(SlowReaders) && !scenario.Has(ManyWatchers) && !scenario.HasHugeRevision, "--answer-memory-bytes=2MiB");
        if (scenario.Has(SmallHeap))
        {
            server.Variables["DOTNET_GCHeapHardLimit"] = $"{SmallHeapBytes:x}";
        }

        if (Authority is null)
        {
            return server.Address;
        }

        var (certificate, key) = Authority.Issue(server.MemberName);
        AddIf(
            scenario.Engine != Engine.Embedded,
            $"--peer-cert-file={certificate}",
            $"--peer-key-file={key}",
            $"--peer-trusted-ca-file={Authority.CertificateFile}",
            "--peer-client-cert-auth");
        var url = $"https://127.0.0.1:{LoopbackPorts.Take()}";
        AddIf(!IsWitness(index), $"--listen-client-urls={server.Address},{url}", $"--cert-file={certificate}", $"--key-file={key}");
        return url;

        void AddIf(bool condition, params string[] added) => Array.ForEach(condition ? added : [], flags.Add);
    }

    /// <summary>The largest quota of the voters applies, so another voter must remain while one is being replaced.</summary>
    public bool HasTooSmallQuota(int index) =>
        scenario.Has(UnequalSettings) && (scenario.ReadReplicas > 0 ? index == scenario.Voters : scenario.FullVoters >= 3 && index == 1);

    private static string NewJsonWebTokens(string directory)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var (publicFile, privateFile) = (Path.Combine(directory, "token.pub"), Path.Combine(directory, "token.key"));
        File.WriteAllText(publicFile, key.ExportSubjectPublicKeyInfoPem());
        File.WriteAllText(privateFile, key.ExportECPrivateKeyPem());
        return $"jwt,sign-method=ES256,pub-key={publicFile},priv-key={privateFile},ttl=1h";
    }

    // With small memtables on a slow disk, a follower falls behind the overwrites, and the leader does not wait for it.
    private bool OverloadsSmallMemtables() =>
        scenario.Has(SteadyOverwrites) && (scenario.Has(Fault.AllDisksSlow) || scenario.Has(Fault.FollowerDiskSlow));

    private bool IsOn(Feature feature) => scenario.Has(feature) && (!scenario.Has(UnequalSettings) || _random.Next(2) == 0);

    private bool IsWitness(int index) => scenario.Has(Witness) && index == scenario.Voters - 1;
}
