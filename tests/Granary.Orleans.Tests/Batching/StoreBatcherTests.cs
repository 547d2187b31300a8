using System.Diagnostics;
using Granary.Orleans.Batching;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Orleans.Tests.Batching;

/// <summary>Operations that share a txn have the outcomes that they would have alone.</summary>
public sealed class StoreBatcherTests(BothServers servers)
{
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(10);

    private readonly FakeTimeProvider _time = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_conflict_a_large_value_and_a_repeated_key_affect_no_other_write(Product product)
    {
        await using var client = new GranaryClient(servers.Of(product).Address);
        var batcher = StoreBatcher.Of(client);
        await batcher.Requests.Probe();
        var prefix = servers.NewPrefix();
        await client.PutAsync($"{prefix}50", "old", cancellationToken: Cancellation);

        var writes = Enumerable.Range(0, 500).Select(index => Create(batcher, $"{prefix}{index}")).ToList();
        var repeated = Enumerable.Range(0, 5).Select(_ => Create(batcher, $"{prefix}repeated")).ToList();
        var large = batcher.Write(StoreWrite.Put($"{prefix}large", new byte[1_600_000]), Cancellation);

        await Assert.ThrowsAsync<GranaryException>(() => large);
        Assert.Single(await Task.WhenAll(repeated), static result => result.HasSucceeded);
        var results = await Task.WhenAll(writes);
        var stored = await Task.WhenAll(results.Select((_, index) => batcher.Get($"{prefix}{index}", Cancellation)));
        Assert.All(results, (result, index) =>
            Assert.Equal((index != 50, index != 50), (result.HasSucceeded, result.Revision == stored[index]!.ModRevision)));
        Assert.InRange(results.DistinctBy(static result => result.Revision).Count(), 1, 400);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    [Needs(Need.Etcd)]
    public async Task A_denial_and_low_limits_of_the_server_fail_no_other_operation(Product product)
    {
        await using var server = await Server.Start(product, Cancellation, "--max-txn-ops=8", "--max-request-bytes=2000");
        await AuthSetup.Enable(server, Cancellation);
        await AuthSetup.AsRoot(
            server, Cancellation, "user add app:pw", "role add r", "role grant-permission r readwrite a b", "user grant-role app r");
        await using var client = new GranaryClient(
            new GranaryClientOptions { Endpoints = { server.Address }, UserName = "app", Password = "pw" });
        var batcher = StoreBatcher.Of(client);
        await batcher.Requests.Probe();
        Func<string, Task>[] operations = [key => Create(batcher, key), key => batcher.Get(key, Cancellation)];

        for (var round = 0; round < 12; round++)
        {
            var keys = Enumerable.Range(0, 40).Select(index => index == 20 ? "denied" : $"a/{round}/{index}");
            var errors = await Task.WhenAll(keys.Select(key => Record.ExceptionAsync(() => operations[round % 2](key)).AsTask()));

            Assert.Single(errors, static error => error is not null);
            Assert.Equal(StatusCode.PermissionDenied, Assert.IsType<GranaryException>(errors[20]).StatusCode);
        }
    }

    [Fact]
    public async Task Many_keys_are_read_in_their_order_from_a_server_with_low_limits()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation, "--engine=memory", "--max-txn-ops=8");
        await using var client = new GranaryClient(server.Address);
        var keys = Enumerable.Range(0, 100).Select(static index => (Bytes)$"{index}").ToList();
        await Task.WhenAll(keys.Skip(1).Select(key => client.PutAsync(key, key, cancellationToken: Cancellation)));

        for (var round = 0; round < 3; round++)
        {
            var read = await StoreBatcher.Of(client).Get(keys, Cancellation);
            Assert.Equal([null, .. keys.Skip(1)], read.Select(static stored => stored?.Value));
        }
    }

    [Fact]
    public void A_small_request_does_not_wait_for_large_ones()
    {
        var busy = new TaskCompletionSource<int>();
        var queue = Queue<int>((size, _) => size > 1 ? busy.Task : Task.FromResult(0), (_, _) => throw new IOException());

        var calls = ((int[])[1 << 20, 2 << 20, 1]).Select(size => queue.Run(size, $"{size}", size, Cancellation)).ToList();

        Assert.True(calls[2].IsCompletedSuccessfully);
    }

    [Fact]
    public async Task A_canceled_request_leaves_its_batch_and_the_last_one_cancels_the_call()
    {
        var busy = new TaskCompletionSource<int>();
        var sent = new TaskCompletionSource<(int[] Requests, CancellationToken Token)>();
        var queue = Queue<int>((_, _) => busy.Task, async (requests, token) =>
        {
            sent.SetResult(([.. requests], token));
            await Task.Delay(Timeout.Infinite, token);
            return [];
        });
        var callers = Enumerable.Range(0, 5).Select(static _ => new CancellationTokenSource()).ToList();
        var calls = callers.Select((caller, index) => queue.Run(index, $"{index}", bytes: 1, caller.Token)).ToList();

        await callers[2].CancelAsync();
        busy.SetResult(0);

        var batch = await sent.Task.WaitAsync(Generous, Cancellation);
        Assert.Equal([3, 4], batch.Requests);
        await callers[3].CancelAsync();
        Assert.Equal((true, true, false), (calls[2].IsCanceled, calls[3].IsCanceled, batch.Token.IsCancellationRequested));
        await callers[4].CancelAsync();
        Assert.True(batch.Token.IsCancellationRequested);
    }

    [Fact]
    public async Task A_write_that_times_out_before_its_batch_is_sent_has_not_happened()
    {
        var busy = new TaskCompletionSource<int>();
        var queue = Queue<int>((_, _) => busy.Task, static (requests, _) => Task.FromResult(requests.Select(_ => requests.Count())));
        var early = Enumerable.Range(0, 3).Select(index => queue.Run(index, $"{index}", bytes: 1, Cancellation)).ToList();
        _time.Advance(CallTimeout / 2);
        var late = Enumerable.Range(3, 2).Select(index => queue.Run(index, $"{index}", bytes: 1, Cancellation)).ToList();

        _time.Advance(CallTimeout / 2);

        var failure = await Assert.ThrowsAsync<GranaryException>(() => early[2].WaitAsync(Generous, Cancellation));
        Assert.Equal((StatusCode.DeadlineExceeded, false), (failure.StatusCode, failure.MayHaveHappened));
        busy.SetResult(0);
        var batchSizes = await Task.WhenAll(late);
        Assert.Equal([2, 2], batchSizes);
    }

    [Fact]
    public async Task A_write_that_has_waited_for_its_batch_has_only_the_rest_of_its_timeout()
    {
        var busy = new TaskCompletionSource<int>();
        var sent = new TaskCompletionSource<CancellationToken>();
        var queue = Queue<int>((_, _) => busy.Task, async (_, token) =>
        {
            sent.SetResult(token);
            await Task.Delay(Timeout.Infinite, token);
            return [];
        });
        var calls = Enumerable.Range(0, 4).Select(index => queue.Run(index, $"{index}", bytes: 1, Cancellation)).ToList();
        _time.Advance(CallTimeout * 0.9);
        busy.SetResult(0);
        var batchToken = await sent.Task.WaitAsync(Generous, Cancellation);

        _time.Advance(CallTimeout * 0.1);

        var failure = await Assert.ThrowsAsync<GranaryException>(() => calls[3].WaitAsync(Generous, Cancellation));
        Assert.Equal((StatusCode.DeadlineExceeded, true), (failure.StatusCode, failure.MayHaveHappened));
        Assert.True(batchToken.IsCancellationRequested);
    }

    [Fact]
    public async Task The_trace_of_each_request_leads_to_the_call_of_its_batch()
    {
        var busy = new TaskCompletionSource<Activity?>();
        var queue = Queue<Activity?>(
            (_, _) => busy.Task, static (requests, _) => Task.FromResult(Enumerable.Repeat(Activity.Current, requests.Count())));
        var traces = Enumerable.Range(0, 4).Select(static _ => ActivityTraceId.CreateRandom()).ToList();
        Activity? linking = null;
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == "Granary.Client",
            Sample = (ref span) => traces.Contains(span.TraceId) ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
            ActivityStopped = span => linking = span.TraceId == traces[3] ? span : linking,
        };
        ActivitySource.AddActivityListener(listener);
        var calls = traces.Select(async (trace, index) =>
        {
            using var grain = new Activity("grain").SetParentId(trace, ActivitySpanId.CreateRandom(), ActivityTraceFlags.Recorded).Start();
            return await queue.Run(index, $"{index}", bytes: 1, Cancellation);
        }).ToList();

        busy.SetResult(null);

        var call = (await calls[3])!;
        Assert.Equal(traces[2], call.TraceId);
        Assert.Equal(call.SpanId, Assert.Single(linking!.Links).Context.SpanId);
    }

    // The model of each key is a counter: it includes every acknowledged increment, and no increment that was refused.
    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Contended_counters_stay_linearizable_through_cancellations_and_kills(Product product)
    {
        const int Callers = 60;
        const int Keys = 30;
        var seed = Seeds.Next();
        var rounds = Tier.Count(quick: 60, full: 600);
        await using var server = await Server.Start(product, Cancellation);
        await using var client = new GranaryClient(new GranaryClientOptions { Endpoints = { server.Address }, CallTimeout = Generous });
        var batcher = StoreBatcher.Of(client);
        await batcher.Requests.Probe();
        var least = new long[Keys];
        var most = new long[Keys];
        var finished = 0;

        var calling = Task.WhenAll(Enumerable.Range(0, Callers).Select(caller => Increment(new Random(seed + caller))));
        foreach (var due in (int[])[Callers * rounds / 4, Callers * rounds / 2])
        {
            await Eventually.Holds("calls proceed", () => Task.FromResult(finished >= due || calling.IsCompleted), Extended, Cancellation);
            await server.Kill(Cancellation);
            await server.StartAgain(Cancellation);
        }

        await calling;
        Assert.All(await Task.WhenAll(Enumerable.Range(0, Keys).Select(Read)), Assert.NotNull);

        async Task<KeyValue?> Read(int key)
        {
            var before = Volatile.Read(ref least[key]);
            var read = await batcher.Get($"{key}", Cancellation);
            Assert.InRange(read?.Version ?? 0, before, Volatile.Read(ref most[key]));
            Assert.True(read is null || read.Value == $"{key}={read.Version}");
            return read;
        }

        async Task Increment(Random random)
        {
            for (var round = 0; round < rounds; round++, Interlocked.Increment(ref finished))
            {
                var key = random.Next(Keys);
                var read = await Read(key);
                var write = StoreWrite.Put($"{key}", $"{key}={(read?.Version ?? 0) + 1}");
                using var impatient = new CancellationTokenSource(random.Next(20) == 0 ? random.Next(3) : Timeout.Infinite);
                Interlocked.Increment(ref most[key]);
                try
                {
                    Condition[] isCurrent = [When.ModRevision($"{key}") == (read?.ModRevision ?? 0)];
                    var result = await batcher.Write(write with { If = isCurrent }, impatient.Token);
                    _ = result.HasSucceeded ? Interlocked.Increment(ref least[key]) : Interlocked.Decrement(ref most[key]);
                }
                catch (GranaryException exception)
                {
                    Interlocked.Add(ref most[key], exception.MayHaveHappened ? 0 : -1);
                }
                catch (OperationCanceledException) when (impatient.IsCancellationRequested)
                {
                    // The outcome is unknown.
                }
            }
        }
    }

    private static Task<WriteResult> Create(StoreBatcher batcher, string key) =>
        batcher.Write(StoreWrite.Put(key, new byte[600]) with { If = [When.IsMissing(key)] }, Cancellation);

    private BatchQueue<int, T> Queue<T>(
        Func<int, CancellationToken, Task<T>> sendOne, Func<IEnumerable<int>, CancellationToken, Task<IEnumerable<T>>> sendAll) =>
        new(sendOne, sendAll, static () => CallTimeout, _time) { HasWrites = true };
}
