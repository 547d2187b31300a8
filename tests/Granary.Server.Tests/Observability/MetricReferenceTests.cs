using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Text.RegularExpressions;
using Granary.Client;
using Granary.Settings;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Server.Tests.Observability;

/// <summary>docs/reference/metrics.md describes exactly the metrics that the server exports under Granary's and etcd's names.</summary>
public sealed partial class MetricReferenceTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_reference_has_a_row_for_every_metric_and_names_no_other()
    {
        var exported = await ExportedNames();
        var page = await File.ReadAllLinesAsync(Path.Combine(Repository.Root, "docs", "reference", "metrics.md"), Cancellation);
        var described = page.Where(static line => line.StartsWith('|')).SelectMany(static row => Names(row.Split('|')[1]));
        var missing = exported.Except(described).Order(StringComparer.Ordinal).ToList();
        var unknown = page.SelectMany(Names).Except(exported).ToList();
        Assert.True(missing.Count + unknown.Count == 0, $"""
            docs/reference/metrics.md is out of date.
            Exported, but without a row: {string.Join(", ", missing)}
            On the page, but not exported: {string.Join(", ", unknown)}
            """);
    }

    private static async Task<List<string>> ExportedNames()
    {
        // The Raft engine has every metric of the other engines, those of the network between members, and its own.
        await using var server = await InProcessServer.Start(Cancellation, options => options with
        {
            Engine = Engine.Raft,
            ListenPeerUrls = [ListenUrl.Parse($"http://127.0.0.1:{LoopbackPorts.Take()}")],
            ExtensiveMetrics = true,
        });

        // The series of named stores appear with the first one.
        await using var client = new GranaryClient(server.Address);
        var stores = client.Administration.Stores;
        await stores.CreateAsync(new() { Name = "a", Settings = new() { Port = LoopbackPorts.Take() } }, Cancellation);

        // The exporter omits an instrument until it has a measurement, so each gets one. An observable instrument cannot be given one. Those that may have
        // none, such as the alarms, are declared under their exported names.
        var meters = server.Services.GetRequiredService<IMeterFactory>();
        var instruments = Instruments().FindAll(instrument => instrument.Meter.Scope == meters);
        instruments.ForEach(RecordZero);
        var types = (await PlainHttp.Get($"{server.Address}/metrics", Cancellation)).Split('\n')
            .Where(static line => line.StartsWith("# TYPE ", StringComparison.Ordinal));
        return [.. types.Concat(instruments.Where(static instrument => instrument.IsObservable).Select(static instrument => instrument.Name)).SelectMany(Names)];
    }

    // Includes the instruments of other tests' servers.
    private static List<Instrument> Instruments()
    {
        var instruments = new ConcurrentQueue<Instrument>();
        using var listener = new MeterListener { InstrumentPublished = (instrument, _) => instruments.Enqueue(instrument) };
        listener.Start();
        return [.. instruments];
    }

    private static void RecordZero(Instrument instrument)
    {
        if (!instrument.IsObservable)
        {
            var type = instrument.GetType();
            var number = type.GenericTypeArguments[0];
            (type.GetMethod("Record", [number]) ?? type.GetMethod("Add", [number]))!.Invoke(instrument, [Activator.CreateInstance(number)]);
        }
    }

    private static IEnumerable<string> Names(string text) => MetricName().Matches(text).Select(static match => match.Value);

    [GeneratedRegex(@"\b(granary|etcd|grpc_server)_\w+")]
    private static partial Regex MetricName();
}
