using System.CommandLine;
using Granary.Benchmarks.Adversity;
using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Profiles;
using Granary.Benchmarks.Requests;
using Granary.TestSupport;

namespace Granary.Benchmarks;

/// <summary>The commands that compare etcd and Granary, in alternating runs on this machine.</summary>
internal static class CompareCommand
{
    public static Command CreateCompare()
    {
        var rounds = RoundsOption();
        var only = new Option<string?>("--only") { Description = "Run only the workloads whose title starts with this text." };
        only.Validators.Add(static result =>
        {
            if (Case.Beginning(result.Tokens[0].Value).Count == 0)
            {
                result.AddError($"--only matches no workload. The workloads are: {string.Join("; ", Case.All.Select(static one => one.Title))}");
            }
        });
        var all = new Option<bool>("--all")
        {
            Description = "Add more workloads, watches and leases. The run takes twice as long.",
        };
        var command = MeasuringCommand.Create("compare", "Compare Granary with etcd on every workload that has a target. It takes half an hour.", [rounds, only, all], async (parsed, quick, report, cancellationToken) =>
        {
            var options = Options(quick, parsed.GetValue(rounds));
            if (parsed.GetValue(only) is { } title)
            {
                await new Comparison(options, report).Run(Case.Beginning(title), cancellationToken);
                return;
            }

            await new Comparison(options, report).Run(Case.All.Where(one => one.RateTarget is not null || parsed.GetValue(all)), cancellationToken);
            await new RestartComparison(options, report).Run(cancellationToken);
            await new LeaseComparison(options, report).RunMemory(cancellationToken);
            await new SnapshotComparison(options, report).Run(cancellationToken);
            await new ScaleComparison(options, report).Run(cancellationToken);
            if (parsed.GetValue(all))
            {
                await new WatchComparison(options, report).Run(cancellationToken);
                await new LeaseComparison(options, report).Run(cancellationToken);
            }
        });
        command.Validators.Add(result =>
        {
            if (result.GetValue(all) && result.GetResult(only) is not null)
            {
                result.AddError("--all and --only cannot be combined.");
            }
        });
        return command;
    }

    public static Command CreateRestart() =>
        MeasuringCommand.Create("restart", "Compare start-up with many keys with etcd's.", [], (_, quick, report, cancellationToken) =>
            new RestartComparison(Options(quick, null), report).Run(cancellationToken));

    public static Command CreateScale()
    {
        var rounds = RoundsOption();
        var only = PartOption("watchers", "keys");
        const string Description = "Measure how idle watchers affect puts, and compare puts among two million keys with etcd's.";
        return MeasuringCommand.Create("scale", Description, [rounds, only], (parsed, quick, report, cancellationToken) =>
        {
            var comparison = new ScaleComparison(Options(quick, parsed.GetValue(rounds)), report);
            return parsed.GetValue(only) switch
            {
                "watchers" => comparison.IdleWatchers(cancellationToken),
                "keys" => comparison.ManyKeys(cancellationToken),
                _ => comparison.Run(cancellationToken),
            };
        });
    }

    public static Command CreateFootprint()
    {
        var only = PartOption("single", "cluster");
        const string Description = "Compare the memory of small stores, and the CPU time of idle members, with etcd's.";
        return MeasuringCommand.Create("footprint", Description, [only], async (parsed, quick, report, cancellationToken) =>
        {
            var comparison = new FootprintComparison(timeScale: quick ? 0.25 : 1, report);
            if (parsed.GetValue(only) is null or "single")
            {
                await comparison.RunSingle(cancellationToken);
            }

            if (parsed.GetValue(only) is null or "cluster")
            {
                await comparison.RunCluster(cancellationToken);
            }
        });
    }

    public static Command CreateWatch()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create("watch", "Compare watch latency, fan-out and the cost of idle watchers with etcd's.", [rounds], (parsed, quick, report, cancellationToken) =>
            new WatchComparison(Options(quick, parsed.GetValue(rounds)), report).Run(cancellationToken));
    }

    public static Command CreateCatchUp()
    {
        var rounds = RoundsOption();
        var engine = new Option<string>("--engine") { Description = "Granary's engine.", DefaultValueFactory = _ => "embedded" };
        engine.AcceptOnlyFromAmong("embedded", "memory", "raft", "postgres");
        var only = PartOption(CatchUpComparison.Parts);
        return MeasuringCommand.Create(
            "catch-up",
            "Compare the rate at which a watcher reads history with that of the writers, and with etcd's.",
            [rounds, engine, only],
            (parsed, quick, report, token) =>
                new CatchUpComparison(Options(quick, parsed.GetValue(rounds)), parsed.GetValue(engine)!, report)
                    .Run(parsed.GetValue(only), token));
    }

    public static Command CreateApiServer()
    {
        var rounds = RoundsOption();
        var members = MembersOption();
        var seconds = new Option<uint>("--seconds") { Description = "The time for each store in a round.", DefaultValueFactory = _ => 30 };
        return MeasuringCommand.Create(
            "apiserver",
            "Compare Granary with etcd as the store of a real kube-apiserver.",
            [rounds, members, seconds],
            (parsed, quick, report, token) =>
            {
                var count = Options(quick, parsed.GetValue(rounds)).Rounds;
                var duration = TimeSpan.FromSeconds(Math.Max(1, parsed.GetValue(seconds)));
                return new ApiServerComparison(count, duration, parsed.GetValue(members), report).Run(token);
            });
    }

    public static Command CreateSnapshot()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create("snapshot", "Compare saving and restoring a snapshot with etcd's.", [rounds], (parsed, quick, report, cancellationToken) =>
            new SnapshotComparison(Options(quick, parsed.GetValue(rounds)), report).Run(cancellationToken));
    }

    public static Command CreateCompaction()
    {
        var pairs = new Option<long>("--pairs") { Description = "The number of old versions to compact; a tenth of it with --quick.", DefaultValueFactory = _ => 10_000_000 };
        return MeasuringCommand.Create("compaction", "Measure how a large compaction affects Granary's concurrent puts.", [pairs], (parsed, quick, report, cancellationToken) =>
            new CompactionBesideLoad(parsed.GetValue(pairs) / (quick ? 10 : 1), Options(quick, null), report).Run(cancellationToken));
    }

    public static Command CreateDefrag()
    {
        var size = new Option<long>("--bytes")
        {
            Description = "The size of all values; a hundredth of it with --quick.",
            DefaultValueFactory = _ => 5_000_000_000,
        };
        var valueBytes = new Option<int>("--value-bytes") { Description = "The size of one value.", DefaultValueFactory = _ => 1000 };
        return MeasuringCommand.Create(
            "defrag",
            "Measure the cost of Granary's defragmentation, and how it affects concurrent puts.",
            [size, valueBytes],
            (parsed, quick, report, token) => new DefragmentationBesideLoad(
                parsed.GetValue(size) / (quick ? 100 : 1), parsed.GetValue(valueBytes), Options(quick, null), report).Run(token));
    }

    public static Command CreateLease()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create("lease", "Compare lease throughput, memory and large revocations with etcd's.", [rounds], async (parsed, quick, report, cancellationToken) =>
        {
            var comparison = new LeaseComparison(Options(quick, parsed.GetValue(rounds)), report);
            await comparison.Run(cancellationToken);
            await comparison.RunMemory(cancellationToken);
        });
    }

    public static Command CreateKeepAlive()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create(
            "keep-alive",
            "Compare the rate of lease renewals with etcd's.",
            [rounds],
            (parsed, quick, report, cancellationToken) =>
                new LeaseComparison(Options(quick, parsed.GetValue(rounds)), report).RunKeepAlives(cancellationToken));
    }

    public static Command CreateDeletion()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create("deletion", "Compare large deletions, and their effect on concurrent requests, with etcd's.", [rounds], (parsed, quick, report, cancellationToken) =>
            new LargeDeletionComparison(Options(quick, parsed.GetValue(rounds)), report).Run(cancellationToken));
    }

    public static Command CreateSecurity()
    {
        var rounds = RoundsOption();
        var only = PartOption("tls", "users", "oidc", "audit");
        return MeasuringCommand.Create("security", "Compare the cost of TLS with etcd's, and measure the cost of authentication and the audit log.", [rounds, only], (parsed, quick, report, cancellationToken) =>
            new SecurityComparison(Options(quick, parsed.GetValue(rounds)), report).Run(parsed.GetValue(only), cancellationToken));
    }

    public static Command CreateFailover()
    {
        var kills = new Option<int>("--kills") { Description = "The number of times to kill the leader.", DefaultValueFactory = _ => 20 };
        var engine = EngineOption();
        var orderly = new Option<bool>("--orderly") { Description = "Stop the leader with SIGTERM instead of SIGKILL." };
        return MeasuringCommand.Create("failover", "Compare the pause after the leader of three members is killed, with etcd's.", [kills, engine, orderly], (parsed, quick, report, cancellationToken) =>
            new FailoverComparison(quick ? Math.Min(4, parsed.GetValue(kills)) : parsed.GetValue(kills), parsed.GetValue(engine), parsed.GetValue(orderly), report).Run(cancellationToken));
    }

    public static Command CreateAdversity()
    {
        var rounds = new Option<int?>("--rounds") { Description = "How often to run each scenario. [default: 3, or 1 with --quick]" };
        var only = new Option<string>("--only") { Description = "Run only the scenarios whose name contains this text." };
        return MeasuringCommand.Create(
            "adversity",
            "Compare pauses, failed calls and closed watches with etcd's, while one of three members fails.",
            [rounds, only],
            (parsed, quick, report, cancellationToken) =>
                new AdversityComparison(Math.Max(1, parsed.GetValue(rounds) ?? (quick ? 1 : 3)), parsed.GetValue(only) ?? "", report)
                    .Run(cancellationToken));
    }

    public static Command CreateCluster()
    {
        var rounds = RoundsOption();
        var join = new Option<int?>("--join-keys") { Description = "The number of keys in the store that a new member joins; 0 omits the join. [default: 1000000, or 100000 with --quick]" };
        var engine = EngineOption();
        return MeasuringCommand.Create("cluster", "Compare three members with three etcd members.", [rounds, join, engine], (parsed, quick, report, cancellationToken) =>
            new ClusterComparison(Options(quick, parsed.GetValue(rounds)), parsed.GetValue(engine), parsed.GetValue(join) ?? (quick ? 100_000 : 1_000_000), report).Run(cancellationToken));
    }

    public static Command CreateDistance()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create(
            "distance",
            "Compare three members with three etcd members, at round trips of 2 and 10 ms.",
            [rounds],
            (parsed, quick, report, token) => new DistanceComparison(Options(quick, parsed.GetValue(rounds)), report).Run(token));
    }

    public static Command CreateReplicas() => MeasuringCommand.Create(
        "replicas",
        "Measure what read replicas cost the leader.",
        [],
        (_, quick, report, token) => new ReplicaCost(Options(quick, null), report).Run(token));

    public static Command CreateSoak()
    {
        var minutes = new Option<int?>("--minutes") { Description = "The time for both servers. [default: 30, or 4 with --quick]" };
        return MeasuringCommand.Create(
            "soak",
            "Compare rate, latency, memory and disk space over time, under the Kubernetes workload.",
            [minutes],
            (parsed, quick, report, token) => new SoakComparison(parsed.GetValue(minutes) ?? (quick ? 4 : 30), report).Run(token));
    }

    public static Command CreateLarge()
    {
        var keys = new Option<int?>("--keys")
        {
            Description = "The number of values of 4 KB. [default: 500000 for pages and 5000000 for operations, or 250000 with --quick]",
        };
        var only = PartOption("pages", "operations");
        var members = MembersOption();
        var limit = new Option<int>("--limit") { Description = "Run each member in a control group of this many MiB. It needs root." };
        return MeasuringCommand.Create(
            "large",
            "Compare pages of a large store with etcd's, and measure its requests, compaction, snapshots, joins and restarts.",
            [keys, only, members, limit],
            async (parsed, quick, report, token) =>
            {
                var count = parsed.GetValue(keys) ?? (quick ? 250_000 : (int?)null);
                if (parsed.GetValue(only) is null or "pages")
                {
                    await new LargePages(count ?? 500_000, Options(quick, null), report).Run(token);
                }

                if (parsed.GetValue(only) is null or "operations")
                {
                    await new LargeStore(count ?? 5_000_000, parsed.GetValue(members), parsed.GetValue(limit), report).Run(token);
                }
            });
    }

    public static Command CreateTenants() =>
        MeasuringCommand.Create("tenants", "Measure what key ranges and rate limits isolate, and what ranges cost.", [], (parsed, quick, report, cancellationToken) =>
            new TenantComparison(TimeSpan.FromSeconds(quick ? 4 : 15), report).Run(cancellationToken));

    public static Command CreateBackup() =>
        MeasuringCommand.Create("backup", "Measure what a continuous backup costs, and how long a restore takes.", [], (parsed, quick, report, cancellationToken) =>
            new BackupComparison(
                new CompareOptions { Rounds = quick ? 1 : 15, Warmup = TimeSpan.FromSeconds(2), Duration = TimeSpan.FromSeconds(3), RestartKeys = quick ? 50_000 : 1_000_000 },
                report).Run(cancellationToken));

    public static Command CreateBudget() =>
        MeasuringCommand.Create("budget", "Measure Granary's CPU time per request, by layer. It needs Linux perf.", [], (parsed, quick, report, cancellationToken) =>
        {
            var options = Options(quick, null);
            return new Budget(options.Warmup, options.Duration, report.Output).Run(cancellationToken);
        });

    public static Command CreateClient()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create("client", "Compare Granary.Client with dotnet-etcd, both connected to one Granary server.", [rounds], async (parsed, quick, report, cancellationToken) =>
        {
            using var comparison = new ClientComparison(Options(quick, parsed.GetValue(rounds)), report);
            await comparison.Run(cancellationToken);
        });
    }

    public static Command CreateInProcess()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create("in-cluster", "Compare the in-process client with a gRPC client on loopback.", [rounds], (parsed, quick, report, cancellationToken) =>
            new InProcessComparison(Options(quick, parsed.GetValue(rounds)), report).Run(cancellationToken));
    }

    public static Command CreateRelease()
    {
        var rounds = new Option<int>("--rounds") { Description = "The number of rounds.", DefaultValueFactory = _ => 1 };
        return MeasuringCommand.Create(
            "release",
            "Compare this build with the last release on the headline workloads. It takes about ten minutes.",
            [rounds],
            (parsed, _, report, token) => new ReleaseComparison(parsed.GetValue(rounds), report).Run(token));
    }

    public static Command CreateRequests()
    {
        var rounds = RoundsOption();
        var only = new Option<string>("--only") { Description = "A regular expression for the names of the requests." };
        return MeasuringCommand.Create(
            "requests",
            "Compare each kind of request with etcd, with a thousand and a million keys, the worst ratio first.",
            [rounds, only],
            (parsed, quick, report, token) =>
                new RequestComparison(quick ? 100_000 : 1_000_000, parsed.GetValue(rounds) ?? 3, parsed.GetValue(only) ?? "", report)
                    .Run(token));
    }

    public static Command CreateInterfaces()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create(
            "interfaces",
            "Compare the JSON gateway, /kv, Granary.Client and the Orleans gateway with plain gRPC, the worst ratio first.",
            [rounds],
            (parsed, quick, report, token) => new InterfaceComparison(ShortRounds(quick, parsed.GetValue(rounds)), report).Run(token));
    }

    public static Command CreateLateness()
    {
        var leases = new Option<int>("--leases") { Description = "The number of concurrent leases.", DefaultValueFactory = _ => 100_000 };
        var puts = new Option<int>("--puts") { Description = "The number of concurrent puts per second.", DefaultValueFactory = _ => 2_000 };
        var etcd = new Option<bool>("--etcd") { Description = "Measure etcd too." };
        return MeasuringCommand.Create("lateness", "Measure how late leases of 5 to 60 s expire, as a watcher observes it.", [leases, puts, etcd], async (parsed, quick, report, cancellationToken) =>
        {
            report.Output.WriteLine();
            report.Output.WriteLine("| | leases live | puts/s | early | late p50, ms | p99, ms | max, ms | not gone | CPU used by others, % |");
            report.Output.WriteLine("|---|---:|---:|---:|---:|---:|---:|---:|---:|");
            foreach (var product in parsed.GetValue(etcd) ? [Product.Etcd, Product.Granary] : (Product[])[Product.Granary])
            {
                var count = quick ? parsed.GetValue(leases) / 10 : parsed.GetValue(leases);
                if (await new LeaseLateness(count, parsed.GetValue(puts), report).Run(product, cancellationToken) > 0)
                {
                    throw new InvalidOperationException($"{product}: a key went before its lease's time was over.");
                }
            }
        });
    }

    private static Option<string?> PartOption(params string[] parts) =>
        new Option<string?>("--only") { Description = "Run only this part." }.AcceptOnlyFromAmong(parts);

    private static Option<int> MembersOption() =>
        new Option<int>("--members") { Description = "The number of members.", DefaultValueFactory = _ => 1 }.AcceptOnlyFromAmong("1", "3");

    public static Option<int?> RoundsOption() =>
        new("--rounds") { Description = "The number of rounds; results are their medians. [default: 5, or 1 with --quick]" };

    private static CompareOptions Options(bool quick, int? rounds) => new()
    {
        Rounds = rounds ?? (quick ? 1 : 5),

        // A JIT-compiled server uses more CPU in its first seconds. With 100 clients, compilation takes a quarter of a CPU for 15 seconds,
        // which the comparison should exclude.
        Warmup = TimeSpan.FromSeconds(GranaryProgram.IsNative ? 4 : 20),
        Duration = TimeSpan.FromSeconds(5),
        RestartKeys = quick ? 200_000 : 1_000_000,
    };

    // For comparisons whose processes run through all rounds, so that the first round warms them up.
    public static CompareOptions ShortRounds(bool quick, int? rounds) =>
        Options(quick, rounds) with { Warmup = TimeSpan.FromSeconds(1), Duration = TimeSpan.FromSeconds(2) };

    private static Option<ClusterEngine> EngineOption() => new("--engine") { Description = "Granary's engine.", DefaultValueFactory = _ => ClusterEngine.Raft };
}
