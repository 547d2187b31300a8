using System.Diagnostics;
using CsCheck;
using Google.Protobuf;
using Granary.Grains.Balancing;
using Granary.Grains.KeyRanges.CrossRange;
using Granary.Grains.Usage;
using Granary.Model;
using Granary.Mvcc.Policies;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Server.Tests.KeyRanges;

/// <summary>No code may assume a single range: with several ranges, responses are the same.</summary>
public sealed class RangesTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Random_requests_across_ranges_match_the_model(bool withChurn)
    {
        await using var server = await Start(withChurn, "a", "ab", "b");
        var model = new ModelStore();
        await Gen.OneOf(
            RandomRequests.Write,
            RandomRequests.Range.Select(range => (IMessage)range)).Seeded().SampleAsync(
            async request =>
            {
                var expected = Outcome.Of(() => request is RangeRequest range ? model.Range(range) : model.Write(request));
                Assert.Equal(expected, await Answer(server, request));
            },
            iter: Tier.Count(quick: 1000, full: 3000),
            threads: 1);
        await AssertSettled(server, withChurn);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Transfers_between_keys_of_different_ranges_lose_and_make_nothing(bool withChurn)
    {
        await using var server = await (withChurn ? Start(withChurn) : Start(withChurn, "b", "c"));
        string[] accounts = ["a", "b", "c"];
        foreach (var account in accounts)
        {
            await server.Kv.PutAsync(new PutRequest { Key = Bytes(account), Value = Bytes("100") }, cancellationToken: Cancellation);
        }

        var seed = Seeds.Next();
        using var done = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var reader = Task.Run(async () =>
        {
            while (!done.IsCancellationRequested)
            {
                var all = await server.Kv.RangeAsync(
                    new RangeRequest { Key = Bytes("a"), RangeEnd = Bytes("d") }, cancellationToken: Cancellation);
                Assert.Equal(300, all.Kvs.Sum(pair => int.Parse(pair.Value.ToStringUtf8(), System.Globalization.CultureInfo.InvariantCulture)));
            }
        }, Cancellation);
        await Task.WhenAll(Enumerable.Range(0, 8).Select(i => Transfers(server, accounts, new Random(seed + i), 50)));
        await done.CancelAsync();
        await reader;
        await AssertSettled(server, withChurn);
    }

    [Fact]
    public async Task Concurrent_puts_revocations_and_large_deletions_each_happen_once_during_churn()
    {
        await using var server = await Start(withChurn: true);
        using var client = new Client.GranaryClient(server.Address);
        var leases = new Lease.LeaseClient(server.Channel);
        var puts = Enumerable.Range(0, 8).Select(async writer =>
        {
            for (var i = 0; i < 300; i++)
            {
                await client.PutAsync($"{(char)('a' + writer)}/counter", "v", cancellationToken: Cancellation);
            }

            Assert.Equal(300, (await client.GetAsync($"{(char)('a' + writer)}/counter", cancellationToken: Cancellation))!.Version);
        });
        await Task.WhenAll([.. puts, DeleteMany(byLease: true), DeleteMany(byLease: false)]);
        await AssertSettled(server, withChurn: true);

        async Task DeleteMany(bool byLease)
        {
            var lease = (await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 600 }, cancellationToken: Cancellation)).ID;
            var (start, end) = (Bytes($"c/{byLease}/"), Bytes($"c/{byLease}0"));
            await Keyspaces.Fill(server.Kv, start.ToStringUtf8(), 3000, lease: lease);
            await (byLease
                ? leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease }, cancellationToken: Cancellation).ResponseAsync
                : (Task)server.Kv.DeleteRangeAsync(
                    new DeleteRangeRequest { Key = start, RangeEnd = end }, cancellationToken: Cancellation).ResponseAsync);
            Assert.Equal(
                0,
                (await server.Kv.RangeAsync(
                    new RangeRequest { Key = start, RangeEnd = end, CountOnly = true }, cancellationToken: Cancellation)).Count);
        }
    }

    [Fact]
    public async Task A_call_to_a_retired_range_is_passed_on()
    {
        await using var server = await Start(withChurn: false);
        using var client = new Client.GranaryClient(server.Address);
        await client.Administration.Keyspace.SplitRangeAsync("m", Cancellation);
        var response = await server.Writer(range: 1).Put(new PutRequest { Key = Bytes("z") }, Mvcc.Auth.Caller.Server, Cancellation);
        Assert.Equal(response.Header.Revision, (await client.GetAsync("z", cancellationToken: Cancellation))!.ModRevision);
    }

    [Fact]
    public async Task A_large_range_splits_at_a_slash_and_only_that_boundary_is_merged_once_the_data_is_gone()
    {
        await using var server = await InProcessServer.Start(
            Cancellation,
            options => options with
            {
                InitialRangeSplits = ["x"],
                Balancing = new() { SplitBytes = 300_000, MergeDelay = TimeSpan.FromSeconds(1) },
            });
        using var client = new Client.GranaryClient(server.Address);
        await client.PutAsync("/a/1", new byte[100_000], cancellationToken: Cancellation);
        await client.PutAsync("/a/2", new byte[100_000], cancellationToken: Cancellation);
        await client.PutAsync("/b/1", new byte[150_000], cancellationToken: Cancellation);
        await WaitForStarts(",/b/,x");
        await client.DeleteAsync(Client.KeyRange.All, cancellationToken: Cancellation);
        await WaitForStarts(",x");

        Task WaitForStarts(string starts) => Eventually.Holds(
            $"the ranges start at {starts}",
            async () =>
                string.Join(
                    ',',
                    (await client.Administration.Keyspace.ListRangesAsync(
                        Cancellation)).Ranges.Select(range => range.Start.ToStringUtf8())) == starts,
            TimeSpan.FromMinutes(2),
            Cancellation);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Expensive_txns_get_a_range_of_their_own_and_the_list_shows_each_ranges_requests()
    {
        await using var server = await Start(withChurn: false);
        using var client = new Client.GranaryClient(server.Address);
        await Keyspaces.Fill(server.Kv, "heavy/data/", 300);
        var compare = new Compare
        {
            Key = Bytes("heavy/data/"),
            RangeEnd = Bytes("heavy/data0"),
            Target = Compare.Types.CompareTarget.Version,
            Result = Compare.Types.CompareResult.Greater,
            Version = 0,
        };
        var expensive = new TxnRequest
        {
            Compare = { Enumerable.Repeat(compare, 100) },
            Success = { new RequestOp { RequestPut = new PutRequest { Key = Bytes("heavy/result") } } },
        };
        using var done = new CancellationTokenSource();
        var load = Task.WhenAll(Enumerable.Range(0, 12).Select(async client =>
        {
            while (!done.IsCancellationRequested)
            {
                await (client < 8
                    ? server.Kv.TxnAsync(expensive, cancellationToken: Cancellation).ResponseAsync
                    : (Task)server.Kv.PutAsync(new PutRequest { Key = Bytes("light/1") }, cancellationToken: Cancellation).ResponseAsync);
            }
        }));
        await Eventually.Holds(
            "both ranges have writes",
            async () =>
                (await client.Administration.Keyspace.ListRangesAsync(Cancellation)).Ranges
                    is [{ Keys: 301, WritesPerSecond: > 0 }, { Keys: 1, WritesPerSecond: > 0, ReadsPerSecond: 0, Pinned: false }],
            TimeSpan.FromMinutes(2),
            Cancellation);
        await done.CancelAsync();
        await load;
    }

    [Fact]
    public void A_latch_is_either_pinned_or_expired()
    {
        var time = new FakeTimeProvider();
        var latches = new LatchTable(time);
        var (pinned, expired) = (latches.Open(TimeSpan.FromSeconds(1)), latches.Open(TimeSpan.FromSeconds(1)));
        Assert.False(latches.TryExpire(expired));
        time.Advance(TimeSpan.FromSeconds(2));

        Assert.Equal((true, false), (latches.TryPin(pinned), latches.TryExpire(pinned)));
        Assert.Equal((true, false, true), (latches.TryExpire(expired), latches.TryPin(expired), latches.TryExpire(expired)));
    }

    [Theory]
    [InlineData(2, null)]
    [InlineData(4, "b/")]
    public async Task A_range_that_is_busy_with_puts_is_halved_only_if_a_cpu_is_spare(int cpus, string? boundary)
    {
        await using var server = await Start(withChurn: false);
        var (planner, activity) = (new RangePlanner(new BalancingOptions { Cpus = cpus }, server.Replica.Sizes), new RangeActivity());
        var changes = Enumerable.Range(0, 4).Select(_ =>
        {
            for (var i = 0; i < 1000; i++)
            {
                activity.Record(new PutRequest { Key = Bytes($"{"ab"[i % 2]}/{i}") }, Stopwatch.Frequency / 1000, Stopwatch.GetTimestamp());
            }

            return planner.Next(server.Replica.State.Ranges!, _ => activity, TimeSpan.FromSeconds(1))?.Change.Key.ToStringUtf8();
        });
        Assert.Equal([null, null, boundary, boundary], changes.ToArray());
    }

    private static Task<InProcessServer> Start(bool withChurn, params string[] splits) => InProcessServer.Start(
        Cancellation,
        options => options with
        {
            InitialRangeSplits = splits,
            Balancing = new() { ChurnInterval = TimeSpan.FromMilliseconds(withChurn ? 1 : 0) },
        });

    private static async Task AssertSettled(InProcessServer server, bool withChurn)
    {
        Assert.Equal(withChurn, server.Replica.State.Ranges!.Version > 1);
        await Eventually.Holds("no latch is left", () => Task.FromResult(server.Latches.Count == 0), TimeSpan.FromMinutes(1), Cancellation);
    }

    private static async Task Transfers(InProcessServer server, string[] accounts, Random random, int count)
    {
        for (var made = 0; made < count;)
        {
            var from = accounts[random.Next(3)];
            var to = accounts[random.Next(3)];
            if (from == to)
            {
                continue;
            }

            var source = (await server.Kv.RangeAsync(new RangeRequest { Key = Bytes(from) }, cancellationToken: Cancellation)).Kvs[0];
            var target = (await server.Kv.RangeAsync(new RangeRequest { Key = Bytes(to) }, cancellationToken: Cancellation)).Kvs[0];
            var txn = new TxnRequest { Compare = { Unchanged(source), Unchanged(target) }, Success = { Changed(source, -1), Changed(target, 1) } };
            made += (await server.Kv.TxnAsync(txn, cancellationToken: Cancellation)).Succeeded ? 1 : 0;
        }
    }

    private static Compare Unchanged(KeyValue pair) =>
        new() { Key = pair.Key, Target = Compare.Types.CompareTarget.Mod, ModRevision = pair.ModRevision };

    private static RequestOp Changed(KeyValue pair, int by)
    {
        var value = int.Parse(pair.Value.ToStringUtf8(), System.Globalization.CultureInfo.InvariantCulture) + by;
        return new RequestOp
        {
            RequestPut = new PutRequest
            {
                Key = pair.Key,
                Value = Bytes(value.ToString(System.Globalization.CultureInfo.InvariantCulture)),
            },
        };
    }

    private static async Task<string> Answer(InProcessServer server, IMessage request)
    {
        try
        {
            IMessage answer = request switch
            {
                PutRequest put => await server.Kv.PutAsync(put, cancellationToken: Cancellation),
                DeleteRangeRequest delete => await server.Kv.DeleteRangeAsync(delete, cancellationToken: Cancellation),
                TxnRequest txn => await server.Kv.TxnAsync(txn, cancellationToken: Cancellation),
                LeaseGrantRequest grant =>
                    await new Lease.LeaseClient(server.Channel).LeaseGrantAsync(grant, cancellationToken: Cancellation),
                LeaseRevokeRequest revoke =>
                    await new Lease.LeaseClient(server.Channel).LeaseRevokeAsync(revoke, cancellationToken: Cancellation),
                _ => await server.Kv.RangeAsync((RangeRequest)request, cancellationToken: Cancellation),
            };
            var header = (ResponseHeader)answer.Descriptor.FindFieldByName("header").Accessor.GetValue(answer);
            (header.ClusterId, header.MemberId, header.RaftTerm) = (0, 0, 0);
            return answer.ToString()!;
        }
        catch (RpcException exception)
        {
            return exception.Status.Detail;
        }
    }
}
