using System.Text.Json;
using Google.Protobuf;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>The Orleans dashboard in a cluster.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Postgres)]
public sealed class PostgresDashboardTests : PostgresTest
{
    private const string Enabled = "--enable-grain-dashboard";

    private static readonly RangeRequest SomeKeys = new() { Key = ByteString.CopyFromUtf8("a"), RangeEnd = ByteString.CopyFromUtf8("c") };

    [Fact]
    public async Task It_counts_calls_on_all_silos_that_have_it_also_on_those_that_come_when_others_have_died()
    {
        // This member has no dashboard, which must not affect the others.
        await Leader();
        var first = await Follower(Enabled);
        var second = await Follower(Enabled);
        await Put(first, "a", "1");
        await CountsCalls(first, of: [first, second]);
        await CountsCalls(second, of: [first, second]);
        await first.Kill(Cancellation);
        var third = await Follower(Enabled);
        await CountsCalls(third, of: [second, third]);
    }

    /// <summary>Reads from the servers until one server's dashboard shows that their grains were called.</summary>
    private static Task CountsCalls(Server shown, Server[] of) => Eventually.Holds(
        "the dashboard shows calls on each silo",
        async () =>
        {
            foreach (var server in of)
            {
                // A range of one key calls no grain.
                await new KV.KVClient(server.Channel)
                    .RangeAsync(SomeKeys, deadline: DateTime.UtcNow + Generous, cancellationToken: Cancellation);
            }

            var text = await PlainHttp.Get($"{shown.Address}/console/grains/DashboardCounters", Cancellation);
            if (!text.StartsWith('{'))
            {
                return false;
            }

            using var counters = JsonDocument.Parse(text);
            var called = counters.RootElement.GetProperty("simpleGrainStats").EnumerateArray()
                .Where(static grain => grain.GetProperty("grainType").GetString()!.EndsWith(".KeyRangeReaderGrain", StringComparison.Ordinal) && grain.GetProperty("totalCalls").GetInt64() > 0)
                .Select(static grain => grain.GetProperty("siloAddress").GetString()!.Split('@')[0])
                .ToList();
            return of.All(server => called.Contains(new Uri(server.PeerAddress).Authority));
        },
        Generous,
        Cancellation);
}
