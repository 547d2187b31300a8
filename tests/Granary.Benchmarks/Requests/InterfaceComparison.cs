using System.Net;
using System.Net.Http.Json;
using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Reports;
using Granary.Client;
using Granary.Orleans.Client;
using Granary.Protos;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;

namespace Granary.Benchmarks.Requests;

/// <summary>Compares each other interface of one server with plain gRPC, and prints the worst ratio first.</summary>
internal sealed class InterfaceComparison(CompareOptions options, Report report)
{
    private const int PageSize = 100;
    private const string Prefix = "key/";
    private const string PrefixEnd = "key0";

    public async Task Run(CancellationToken cancellationToken)
    {
        var gateway = new IPEndPoint(IPAddress.Loopback, LoopbackPorts.Take());
        string[] flags = [LoadedServer.Quota, $"--listen-orleans-url=http://{gateway}"];
        await using var server = await Server.Start(Product.Granary, cancellationToken, flags);
        await using var client = new GranaryClient(server.Address);
        using var http = new HttpClient { BaseAddress = new Uri(server.Address) };
        using var host = await StartOrleansClient(gateway, cancellationToken);
        var plain = Grpc(new KV.KVClient(server.Channel));
        Interface[] others =
        [
            Json(http), Keys(http), Of("Granary.Client", client), Of("Orleans gateway", host.Services.GetRequiredService<IGranaryClient>()),
        ];

        List<(string Name, double Plain, double Other)> rows = [];
        foreach (var bytes in (int[])[256, 16_384])
        {
            var value = RandomNumberGenerator.GetBytes(bytes);
            await Parallel.ForEachAsync(ClientLoad.AllKeys, cancellationToken, async (key, _) => await plain.Put(key, value));
            await Compare($"put of {bytes} bytes", (one, key) => one.Put(key, value));
            await Compare($"get of {bytes} bytes", static (one, key) => one.Get(key));
            await Compare($"page of {PageSize} times {bytes} bytes", static (one, _) => one.Page());
        }

        var table = report.Table("Requests a second through each interface", "plain gRPC", "the interface");
        foreach (var (name, baseline, rate) in rows.OrderBy(static row => row.Other / row.Plain))
        {
            table.Row(name, "F0", Better.More, baseline, rate);
        }

        await host.StopAsync(cancellationToken);

        async Task Compare(string request, Func<Interface, string, Task> send)
        {
            foreach (var callers in (int[])[50, 1])
            {
                var rates = others.Prepend(plain).ToDictionary(static one => one, static _ => new List<double>());
                foreach (var one in Enumerable.Repeat(rates.Keys, options.Rounds).SelectMany(static round => round))
                {
                    rates[one].Add((await new ClientLoad(options).Measure(callers, key => send(one, key), cancellationToken)).PerSecond);
                    var last = await client.PutAsync("end", "", cancellationToken: cancellationToken);
                    await client.CompactAsync(last.Revision, cancellationToken: cancellationToken);
                }

                rows.AddRange(others.Select(one => ($"{one.Name}: {request}, {callers} at a time", MedianOf(plain), MedianOf(one))));

                double MedianOf(Interface one) => Median.Of(rates[one], static rate => rate);
            }
        }
    }

    private static async Task<IHost> StartOrleansClient(IPEndPoint gateway, CancellationToken cancellationToken)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.UseOrleansClient(client => client
            .UseStaticClustering(gateway)
            .Configure<ClusterOptions>(static cluster => cluster.ClusterId = "granary")
            .AddGranaryClient());
        var host = builder.Build();
        await host.StartAsync(cancellationToken);
        return host;
    }

    private static Interface Grpc(KV.KVClient kv) => new(
        "gRPC",
        async (key, value) => await kv.PutAsync(new PutRequest { Key = Text(key), Value = UnsafeByteOperations.UnsafeWrap(value) }),
        async key => await kv.RangeAsync(new RangeRequest { Key = Text(key) }),
        async () => await kv.RangeAsync(new RangeRequest { Key = Text(Prefix), RangeEnd = Text(PrefixEnd), Limit = PageSize }));

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);

    private static Interface Of(string name, IGranaryClient client) => new(
        name,
        (key, value) => client.PutAsync(key, value),
        key => client.GetAsync(key),
        () => client.RangeAsync(KeyRange.Prefix(Prefix), new RangeOptions { Limit = PageSize }));

    // The HTTP clients receive each response whole, but do not parse it.
    private static Interface Json(HttpClient http) => new(
        "JSON gateway",
        (key, value) => Succeed(http.PostAsJsonAsync("/v3/kv/put", new { key = Utf8(key), value })),
        key => Succeed(http.PostAsJsonAsync("/v3/kv/range", new { key = Utf8(key) })),
        () => Succeed(http.PostAsJsonAsync("/v3/kv/range", new { key = Utf8(Prefix), range_end = Utf8(PrefixEnd), limit = PageSize })));

    private static Interface Keys(HttpClient http) => new(
        "/kv",
        (key, value) => Succeed(http.PutAsync($"/kv/{key}", new ByteArrayContent(value))),
        key => Succeed(http.GetAsync($"/kv/{key}")),
        () => Succeed(http.GetAsync($"/kv/{Prefix}?prefix&limit={PageSize}")));

    private static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);

    private static async Task Succeed(Task<HttpResponseMessage> sending)
    {
        using var response = await sending;
        response.EnsureSuccessStatusCode();
    }

    private sealed record Interface(string Name, Func<string, byte[], Task> Put, Func<string, Task> Get, Func<Task> Page);
}
