using Google.Protobuf;
using Granary.Orleans.Batching;
using Granary.Protos;
using Grpc.Core;
using KeyRange = Granary.Client.KeyRange;

namespace Granary.Orleans.Tests.Batching;

/// <summary>A batch in one buffer has the responses, the events and the history of its nested txns.</summary>
public sealed class WriteBatchTests(BothServers servers)
{
    private const int Keys = 40;
    private const long Lease = 7;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    [Needs(Need.Etcd)]
    public async Task Seeded_batches_have_the_same_effect_in_both_encodings(Product ofTxns)
    {
        var seed = Seeds.Next();
        var random = new Random(seed);
        await using var batched = await Server.Start(Product.Granary, Cancellation, "--max-txn-ops=9", "--initial-range-splits=k20,k35");
        await using var nested = await Server.Start(ofTxns, Cancellation, "--max-txn-ops=9");
        foreach (var server in (Server[])[batched, nested])
        {
            await new Lease.LeaseClient(server.Channel).LeaseGrantAsync(new() { ID = Lease, TTL = 3600 }, cancellationToken: Cancellation);
        }

        HashSet<string> outcomes = [];
        var revision = 1L;
        for (var round = 0; round < 400; round++)
        {
            var writes = Enumerable.Range(0, random.Next(1, 8)).Select(_ => NextWrite(random, revision));
            var request = WriteRequests.Encode([.. writes]);

            var (expected, actual) = (await Send(nested, request.Batch!.ToTxn(), request.Batch.Count), await Send(batched, request, 0));

            Assert.True(expected == actual, $"Seed {seed}: {request.Batch.ToTxn()} has got {actual} instead of {expected}.");
            revision = Math.Max(revision, actual.Revision);
            outcomes.Add(actual.Outcome.All(char.IsDigit) ? $"{actual.Outcome[0]}" : actual.Outcome);
        }

        Assert.Equal(await HistoryOf(nested, revision), await HistoryOf(batched, revision));
        Assert.True(outcomes.Count >= 5, $"Seed {seed} has only the outcomes {string.Join(", ", outcomes)}.");
    }

    [Fact]
    public async Task A_batch_that_is_damaged_nested_or_mixed_is_rejected_whole()
    {
        var server = servers.Of(Product.Granary);
        var key = $"{servers.NewPrefix()}key";
        var whole = WriteRequests.Encode([StoreWrite.Put(key, "value") with { If = [When.IsMissing(key)] }]);
        var other = Op.Put($"{key}/other", "").Request;
        TxnRequest[] requests =
        [
            .. Enumerable.Range(1, whole.Writes.Length - 1)
                .Select(end => new TxnRequest { Writes = ByteString.CopyFrom(whole.Writes.Span[..end]) }),
            new() { Writes = ByteString.CopyFrom([.. whole.Writes.Span[..4], 99, .. whole.Writes.Span[5..]]) },
            new() { Writes = whole.Writes, Success = { other } },
            new() { Success = { other, new RequestOp { RequestTxn = whole } } },
        ];

        foreach (var request in requests)
        {
            Assert.StartsWith("the txn's field writes is malformed", (await Send(server, request, 0)).Outcome, StringComparison.Ordinal);
        }

        await using var client = new GranaryClient(server.Address);
        Assert.Empty((await client.RangeAsync(KeyRange.Prefix(key), cancellationToken: Cancellation)).KeyValues);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_batch_needs_the_permissions_of_its_conditions_and_operations()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation, "--engine=memory");
        await AuthSetup.Enable(server, Cancellation);
        await AuthSetup.AsRoot(
            server, Cancellation, "user add app:pw", "role add r", "role grant-permission r readwrite a b", "user grant-role app r");
        await using var client = new GranaryClient(
            new GranaryClientOptions { Endpoints = { server.Address }, UserName = "app", Password = "pw" });
        var requests = StoreBatcher.Of(client).Requests;
        Assert.True(await requests.Probe());
        StoreWrite[] denied =
        [
            StoreWrite.Put("b", ""), StoreWrite.Put("a2", "") with { If = [When.IsMissing("b")] },
            new("a2", ValueBytes: 0, Op.Delete(KeyRange.Between("a2", "c"))),
        ];

        foreach (var write in denied)
        {
            var failure = await Assert.ThrowsAsync<GranaryException>(() => requests.Send([StoreWrite.Put("a1", ""), write], Cancellation));
            Assert.Equal(StatusCode.PermissionDenied, failure.StatusCode);
        }

        Assert.Null(await client.GetAsync("a1", Cancellation));
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Writes_are_stored_once_after_the_store_has_stopped_taking_batches(Product product)
    {
        await using var client = new GranaryClient(servers.Of(product).Address);
        var calls = new OneTxn.FaultyCalls(client.Txn().Calls);
        var requests = new WriteRequests(calls);
        var key = $"{servers.NewPrefix()}key";
        Assert.Equal(product == Product.Granary, await requests.Probe());

        // An earlier release passes over the field.
        calls.OnWrite = static request =>
        {
            ((TxnRequest)request).Writes = ByteString.Empty;
            return Task.FromResult(OneTxn.WriteFault.None);
        };
        var second = StoreWrite.Put($"{key}2", "") with { If = [When.Exists(key)] };
        var results = await requests.Send([StoreWrite.Put(key, ""), second], Cancellation);

        Assert.Equal([true, false], results.Select(static result => result.HasSucceeded));
        Assert.Equal(1, (await client.GetAsync(key, Cancellation))!.Version);
    }

    private static StoreWrite NextWrite(Random random, long revision)
    {
        var key = NextKey();
        return new StoreWrite(key, ValueBytes: 0, [.. Enumerable.Range(0, random.Next(random.Next(10) == 0 ? 5 : 3)).Select(NextOperation)])
        {
            If = [.. Enumerable.Range(0, random.Next(3)).Select(NextCondition)],
        };

        string NextKey() => $"k{random.Next(Keys):D2}";

        KeyRange NextRange() => random.Next(6) > 0 ? key : KeyRange.Prefix(NextKey()[..2]);

        Operation NextOperation(int position) => random.Next(60) switch
        {
            0 => Op.Put(NextKey(), "unknown lease", new PutOptions { LeaseId = Lease + 1 }),
            < 6 => Op.Put(NextKey(), "leased", new PutOptions { LeaseId = Lease }),
            < 8 => Op.Delete(KeyRange.Prefix(NextKey()[..2])),
            < 20 => Op.Delete(NextKey()),
            _ => Op.Put(position == 0 ? key : NextKey(), new string('v', random.Next(3))),
        };

        Condition NextCondition(int position) => random.Next(6) switch
        {
            0 => When.IsMissing("k00"),
            1 => When.ModRevision(NextRange()) < random.NextInt64(revision + 2),
            2 => When.CreateRevision(NextRange()) > random.NextInt64(revision + 2) / 2,
            3 => When.Version(NextRange()) != random.Next(3),
            4 => When.LeaseId(NextRange()) == random.Next(2) * Lease,
            _ => When.Value(NextRange()) != (Bytes)new string('v', random.Next(3)),
        };
    }

    // Returns a digit for each write, or the error.
    private static async Task<(long Revision, string Outcome)> Send(Server server, TxnRequest request, int nestedWrites)
    {
        try
        {
            var response = await new KV.KVClient(server.Channel).TxnAsync(request, cancellationToken: Cancellation);
            var held = nestedWrites switch
            {
                0 => response.Outcomes.Select(static outcome => outcome == 1),
                1 => [response.Succeeded],
                _ => response.Responses.Select(static part => part.ResponseTxn?.Succeeded ?? true),
            };
            return (response.Header.Revision, string.Concat(held.Select(static one => one ? '1' : '0')));
        }
        catch (RpcException failure)
        {
            return (0, failure.Status.Detail);
        }
    }

    // Has each event with its previous version, and the keys at each revision.
    private static async Task<List<string>> HistoryOf(Server server, long last)
    {
        await using var client = new GranaryClient(server.Address);
        List<string> history = [];
        var options = new WatchOptions { StartRevision = 1, ReturnPrevious = true };
        await foreach (var update in client.WatchAsync(KeyRange.All, options, Cancellation))
        {
            history.AddRange(update.Events.Select(static change => $"{change.IsDeletion} {change.KeyValue} {change.Previous}"));
            if (update.Events is [.., var newest] && newest.Revision == last)
            {
                break;
            }
        }

        for (var revision = 1; revision <= last; revision++)
        {
            var read = await client.RangeAsync(KeyRange.All, new RangeOptions { Revision = revision }, Cancellation);
            history.Add(string.Join(' ', read.KeyValues));
        }

        return history;
    }
}
