using System.CommandLine;
using Granary.Benchmarks.Documents;
using Granary.Benchmarks.Reports;
using static Granary.Benchmarks.CompareCommand;

namespace Granary.Benchmarks.Providers;

/// <summary>The commands that measure Granary.Orleans.</summary>
internal static class ProviderCommands
{
    public static Command CreateOrleans()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create(
            "orleans",
            "Compare Granary.Orleans with Orleans' providers for Redis and ADO.NET (PostgreSQL), all with durable writes.",
            [rounds],
            (parsed, quick, report, token) => new OrleansComparison(ShortRounds(quick, parsed.GetValue(rounds)), report).Run(token));
    }

    public static Command CreateOrders()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create(
            "orders",
            "Compare grains that save and read nested orders of 300 bytes to 100 KB with Redis, for a thousand and a million orders.",
            [rounds],
            (parsed, quick, report, token) =>
                new OrderComparison(ShortRounds(quick, parsed.GetValue(rounds)), quick ? 100_000 : 1_000_000, report).Run(token));
    }

    public static Command CreateBulk()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create(
            "bulk",
            "Time an update, an export and a clear of 10,000 and a million states, and compare the update with Marten.",
            [rounds],
            (parsed, quick, report, token) =>
                new BulkComparison(ShortRounds(quick, parsed.GetValue(rounds)), quick ? 100_000 : 1_000_000, report).Run(token));
    }

    public static Command CreateIndexes()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create(
            "indexes",
            "Compare indexes and the outbox with plain reads and writes, with a million states.",
            [rounds],
            (parsed, quick, report, token) =>
                new IndexComparison(ShortRounds(quick, parsed.GetValue(rounds)), quick ? 100_000 : 1_000_000, report).Run(token));
    }

    public static Command CreateMove() => MeasuringCommand.Create(
        "move",
        "Measure each step of a move of 200,000 grains from Redis into an embedded store, and back.",
        [],
        static (_, quick, report, token) => new MoveBenchmark(quick ? 20_000 : 200_000, report).Run(token));

    // It starts no server, so it does not publish one.
    public static Command CreateSerializer()
    {
        var rounds = RoundsOption();
        var command = new Command("serializer", "Compare the serializer of grain states with that of 0.2.0-alpha.0.1561.") { rounds };
        command.SetAction(async (parsed, token) =>
        {
            var report = new Report(await Conditions.Now("on the runtime", token), Console.Out);
            await new SerializerComparison(parsed.GetValue(rounds) ?? 5, report).Run(token);
            report.WriteTargets();
        });
        return command;
    }

    public static Command CreateQueues()
    {
        var rounds = RoundsOption();
        var script = new Option<FileInfo>("--sql") { Description = "PostgreSQL-Streaming.sql from Orleans' source.", Required = true };
        return MeasuringCommand.Create(
            "queues",
            "Compare queue streams with Orleans' ADO.NET stream provider on PostgreSQL.",
            [rounds, script.AcceptExistingOnly()],
            (parsed, quick, report, token) =>
                new QueueComparison(ShortRounds(quick, parsed.GetValue(rounds)), parsed.GetRequiredValue(script), report).Run(token));
    }

    public static Command CreateMessages()
    {
        var rounds = RoundsOption();
        var burstsOnly = new Option<bool>("--bursts-only") { Description = "Measure only the items and expiries that are due together." };
        return MeasuringCommand.Create(
            "messages",
            "Measure exactly-once handlers, due times beside a million pending items, many streams, and work that is due together.",
            [rounds, burstsOnly],
            async (parsed, quick, report, token) =>
            {
                if (!parsed.GetValue(burstsOnly))
                {
                    var pending = quick ? 200_000 : 1_000_000;
                    await new MessageComparison(ShortRounds(quick, parsed.GetValue(rounds)), pending, report).Run(token);
                }

                await new DueBursts(quick ? 20_000 : 200_000, report).Run(token);
            });
    }

    public static Command CreateMarten()
    {
        var rounds = RoundsOption();
        return MeasuringCommand.Create(
            "marten",
            "Compare indexes, the outbox, handlers and due times with Marten and Wolverine on PostgreSQL.",
            [rounds],
            (parsed, quick, report, token) => new DocumentComparison(ShortRounds(quick, parsed.GetValue(rounds)), report).Run(token));
    }
}
