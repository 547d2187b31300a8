using System.CommandLine;
using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Profiles;
using Granary.Testing;

namespace Granary.Benchmarks;

/// <summary>The commands that compare etcd and Granary, in alternating runs on this machine.</summary>
internal static class CompareCommand
{
    public static Command CreateCompare()
    {
        var rounds = RoundsOption();
        var only = new Option<string?>("--only") { Description = "The workloads whose title starts with this, and nothing else." };
        only.Validators.Add(static result =>
        {
            if (Case.Beginning(result.Tokens[0].Value).Count == 0)
            {
                result.AddError($"--only: no workload starts with that, but these do with theirs: {string.Join("; ", Case.All.Select(static one => one.Title))}");
            }
        });
        var all = new Option<bool>("--all")
        {
            Description = "Also what has no target: more workloads, watches, leases. That takes twice as long.",
        };
        var command = MeasuringCommand.Create("compare", "All that has a target, etcd beside Granary. Takes half an hour.", [rounds, only, all], async (parsed, quick, report, cancellationToken) =>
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
                result.AddError("Either --all or --only.");
            }
        });
        return command;
    }

    public static Command CreateRestart() =>
        MeasuringCommand.Create("restart", "Start-up with many keys, etcd beside Granary.", [], (_, quick, report, cancellationToken) =>
            new RestartComparison(Options(quick, null), report).Run(cancellationToken));

    public static Command CreateScale()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create("scale", "What idle watchers and ten million keys cost puts; Granary alone.", [rounds], (parsed, quick, report, cancellationToken) =>
            new ScaleComparison(Options(quick, parsed.GetValue(rounds)), report).Run(cancellationToken));
    }

    public static Command CreateWatch()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create("watch", "Watchers: latency, fan-out, what idle ones cost; etcd beside Granary.", [rounds], (parsed, quick, report, cancellationToken) =>
            new WatchComparison(Options(quick, parsed.GetValue(rounds)), report).Run(cancellationToken));
    }

    public static Command CreateSnapshot()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create("snapshot", "Snapshots: throughput and memory of taking them, time of restoring; etcd beside Granary.", [rounds], (parsed, quick, report, cancellationToken) =>
            new SnapshotComparison(Options(quick, parsed.GetValue(rounds)), report).Run(cancellationToken));
    }

    public static Command CreateCompaction()
    {
        var pairs = new Option<long>("--pairs") { Description = "Superseded pairs that are compacted; a tenth with --quick.", DefaultValueFactory = _ => 10_000_000 };
        return MeasuringCommand.Create("compaction", "A compaction of very much history beside puts; Granary alone.", [pairs], (parsed, quick, report, cancellationToken) =>
            new CompactionBesideLoad(parsed.GetValue(pairs) / (quick ? 10 : 1), Options(quick, null), report).Run(cancellationToken));
    }

    public static Command CreateLease()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create("lease", "Leases: rates, memory, huge revocations; etcd beside Granary.", [rounds], async (parsed, quick, report, cancellationToken) =>
        {
            var comparison = new LeaseComparison(Options(quick, parsed.GetValue(rounds)), report);
            await comparison.Run(cancellationToken);
            await comparison.RunMemory(cancellationToken);
        });
    }

    public static Command CreateDeletion()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create("deletion", "Deletions of very many keys, and who waits for them; etcd beside Granary.", [rounds], (parsed, quick, report, cancellationToken) =>
            new LargeDeletionComparison(Options(quick, parsed.GetValue(rounds)), report).Run(cancellationToken));
    }

    public static Command CreateSecurity()
    {
        var rounds = RoundsOption();
        var only = new Option<string?>("--only") { Description = "One of tls, users, audit." };
        only.AcceptOnlyFromAmong("tls", "users", "audit");
        return MeasuringCommand.Create("security", "What TLS costs, etcd beside Granary, and what users and an audit log do.", [rounds, only], (parsed, quick, report, cancellationToken) =>
            new SecurityComparison(Options(quick, parsed.GetValue(rounds)), report).Run(parsed.GetValue(only), cancellationToken));
    }

    public static Command CreateFailover()
    {
        var kills = new Option<int>("--kills") { Description = "How often the leader is killed.", DefaultValueFactory = _ => 20 };
        return MeasuringCommand.Create("failover", "How long clients wait when the leader is killed: three members of etcd beside three processes with a log in PostgreSQL.", [kills], (parsed, quick, report, cancellationToken) =>
            new FailoverComparison(quick ? Math.Min(4, parsed.GetValue(kills)) : parsed.GetValue(kills), report).Run(cancellationToken));
    }

    public static Command CreateCluster()
    {
        var rounds = RoundsOption();
        var join = new Option<int?>("--join-keys") { Description = "Keys of a store that a new silo joins; 0 for not to. [default: 1000000, or 100000 with --quick]" };
        return MeasuringCommand.Create("cluster", "Three members of etcd beside three silos with a log in PostgreSQL.", [rounds, join], (parsed, quick, report, cancellationToken) =>
            new ClusterComparison(Options(quick, parsed.GetValue(rounds)), parsed.GetValue(join) ?? (quick ? 100_000 : 1_000_000), report).Run(cancellationToken));
    }

    public static Command CreateBudget() =>
        MeasuringCommand.Create("budget", "Where the processor time of a request goes, by layer; Granary alone. Needs Linux's perf.", [], (parsed, quick, report, cancellationToken) =>
        {
            var options = Options(quick, null);
            return new Budget(options.Warmup, options.Duration, report.Output).Run(cancellationToken);
        });

    public static Command CreateClient()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create("client", "Granary.Client beside dotnet-etcd, both as clients of one Granary.", [rounds], async (parsed, quick, report, cancellationToken) =>
        {
            using var comparison = new ClientComparison(Options(quick, parsed.GetValue(rounds)), report);
            await comparison.Run(cancellationToken);
        });
    }

    public static Command CreateInCluster()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create("in-cluster", "The client of a server's own process beside one by gRPC over loopback.", [rounds], (parsed, quick, report, cancellationToken) =>
            new InClusterComparison(Options(quick, parsed.GetValue(rounds)), report).Run(cancellationToken));
    }

    public static Command CreateOrleans()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create("orleans", "Granary.Orleans beside Orleans' providers for Redis and ADO.NET (PostgreSQL), each of which flushes what it acknowledges.", [rounds], (parsed, quick, report, cancellationToken) =>
            new OrleansComparison(Options(quick, parsed.GetValue(rounds)), report).Run(cancellationToken));
    }

    public static Command CreateLateness()
    {
        var leases = new Option<int>("--leases") { Description = "Leases that live at once.", DefaultValueFactory = _ => 100_000 };
        var puts = new Option<int>("--puts") { Description = "Puts a second beside them.", DefaultValueFactory = _ => 2_000 };
        var etcd = new Option<bool>("--etcd") { Description = "Measure etcd too." };
        return MeasuringCommand.Create("lateness", "How late leases of 5 to 60 s end, as a watching client sees it.", [leases, puts, etcd], async (parsed, quick, report, cancellationToken) =>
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

    private static Option<int?> RoundsOption() =>
        new("--rounds") { Description = "Rounds of which the median is told. [default: 5, or 1 with --quick]" };

    private static CompareOptions Options(bool quick, int? rounds) => new()
    {
        Rounds = rounds ?? (quick ? 1 : 5),

        // A JIT-compiled server uses more CPU in its first seconds. With 100 clients, compilation takes a quarter of a CPU for 15 seconds,
        // which the comparison should exclude.
        Warmup = TimeSpan.FromSeconds(20),
        Duration = TimeSpan.FromSeconds(5),
        RestartKeys = quick ? 200_000 : 1_000_000,
    };
}
