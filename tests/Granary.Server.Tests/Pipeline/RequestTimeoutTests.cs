using Google.Protobuf;
using Granary.Api;
using Granary.Api.Calls;
using Granary.Api.Membership;
using Granary.Api.Pipeline;
using Granary.Api.Routing;
using Granary.Grains.KeyRanges;
using Granary.Grains.KeyRanges.CrossRange;
using Granary.Grains.Placement;
using Granary.Hosting.InProcess;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Protos.Admin;
using Granary.Protos.Concurrency;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Storage.Replicas;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Server.Tests.Pipeline;

/// <summary>On virtual time, a call ends exactly at the request timeout, whatever it waits for.</summary>
public sealed class RequestTimeoutTests : IAsyncLifetime
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(14);

    private static readonly ByteString First = ByteString.CopyFromUtf8("a");
    private static readonly ByteString Last = ByteString.CopyFromUtf8("z");
    private static readonly PutRequest Put = new() { Key = First };
    private static readonly RangeRequest Scan = new() { Key = First, RangeEnd = Last };

    private static readonly TxnRequest AcrossRanges = new()
    {
        Success = { new RequestOp { RequestPut = Put }, new RequestOp { RequestPut = new PutRequest { Key = Last } } },
    };

    private static readonly IMessage[] Reads =
    [
        new RangeRequest { Key = First }, Scan, new TxnRequest { Success = { new RequestOp { RequestRange = Scan } } },
        new LeaseTimeToLiveRequest { ID = 1 }, new LeaseLeasesRequest(), new AuthRoleListRequest(), new LeaderRequest { Name = First },
    ];

    private static readonly IMessage[] Writes =
    [
        Put, AcrossRanges, new DeleteRangeRequest { Key = First }, new LeaseGrantRequest { TTL = 60 },
        new CompactionRequest { Revision = 1 }, new LockRequest { Name = First }, new UnlockRequest { Key = First },
        new RangeMergeRequest { Key = ByteString.CopyFromUtf8("m") },
    ];

    private readonly FakeTimeProvider _time = new();
    private readonly TaskCompletionSource _resumed = new();
    private PipelineServer _server = null!;
    private ScriptedCommitLog _log = null!;
    private int _waits;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _server = await PipelineServer.Start(store =>
        {
            _log = new ScriptedCommitLog(store.Storage!.Log);
            store.Registrations.AddSingleton<ICommitLog>(_log).AddSingleton<IClusterGrowth>(new StalledEngine());
            store.Registrations.AddSingleton(
                provider => new RequestDeadlines(provider.GetRequiredService<ApiOptions>() with { Time = _time }));
        });
        Assert.Null(await Call(new RangeSplitRequest { Key = ByteString.CopyFromUtf8("m") }));
    }

    public async ValueTask DisposeAsync()
    {
        _resumed.TrySetResult();
        await _server.DisposeAsync();
    }

    [Fact]
    public async Task Without_a_leader_a_write_is_known_not_to_be_written()
    {
        _server.Leadership.BeforeWrite = token => Task.Delay(Timeout.Infinite, token);
        await AssertTimeOut([.. Writes.Select(Call)], outcomeUnknown: false);
    }

    [Fact]
    public async Task Endless_leader_changes_do_not_restart_the_clock()
    {
        _log.Before = () =>
        {
            Interlocked.Increment(ref _waits);
            throw new EtcdException(EtcdError.LeaderChanged);
        };
        var (reads, writes) = (Reads.Select(Call).ToArray(), Writes.Select(Call).ToArray());
        await AdvanceBetweenAttempts();
        await AssertTimeOut([.. reads, .. writes], outcomeUnknown: null, left: Limit / 4);
        Assert.All(await Task.WhenAll(reads), static failure => Assert.False(failure!.OutcomeUnknown));

        async Task AdvanceBetweenAttempts()
        {
            for (var quarter = 0; quarter < 3; quarter++)
            {
                var target = Volatile.Read(ref _waits) + 50;
                await Until("the calls are retried", () => Volatile.Read(ref _waits) >= target);
                _time.Advance(Limit / 4);
            }
        }
    }

    [Fact]
    public async Task A_stalled_disk_holds_no_response()
    {
        _log.Before = () => _resumed.Task;
        await AssertTimeOut([.. Reads.Select(Call)], outcomeUnknown: false);
        await AssertTimeOut([.. Writes.Select(Call)], outcomeUnknown: true);
    }

    [Fact]
    public async Task The_waits_on_a_slow_disk_add_up()
    {
        _log.Before = () =>
        {
            var flushed = Task.Delay(0.75 * Limit, _time, Cancellation);
            Interlocked.Increment(ref _waits);
            return flushed;
        };
        var first = Call(Put);
        await Until("the first put is flushed", () => Volatile.Read(ref _waits) == 1);
        var second = Call(Put);
        _time.Advance(0.75 * Limit);
        Assert.Null(await first);

        await Until("the second put is flushed", () => Volatile.Read(ref _waits) == 2);
        await AssertTimeOut([second], outcomeUnknown: true, left: Limit / 4);
        _time.Advance(Limit);
    }

    [Fact]
    public async Task A_write_behind_a_latch_is_never_written()
    {
        var state = Service<Replica>().State;
        var range = Service<StoreGrainFactory>().GetGrain<IKeyRangeGrain>(KeyRangeGrainKey.Of(state.Term, state.Ranges!.IdAt(0)));
        var latch = Service<LatchTable>().Open(Extended);
        await range.Latch(latch, Cancellation);
        using var counters = new Counters(_server.Services);
        Task<EtcdException?>[] writes = [Call(Put), Call(AcrossRanges)];
        await Until("the txn waits for its ranges", () => Service<LatchTable>().Count == 2);

        await AssertTimeOut(writes, outcomeUnknown: true);

        // Orleans delivers the cancellation of the txn's grain call as a message.
        await Until("both writes are canceled", () => counters["granary.writes.cancelled"] == 2);
        await range.Release(latch);
        await Until("the txn has left its ranges", () => Service<LatchTable>().Count == 1);
        Assert.Null(await Call(Put));
        Assert.Equal(state.Revision + 1, Service<Replica>().State.Revision);
    }

    [Fact]
    public async Task The_wait_for_response_memory_does_not_count()
    {
        var large = new PutRequest { Key = First, Value = ByteString.CopyFrom(new byte[17 * ResponseReservation.SmallBytes]) };
        await Service<RequestDeadlines>().Run(deadline => Service<Keyspace>().Put(large, Caller.Server, deadline), Cancellation);
        var (budget, revision) = (Service<ResponseBudget>(), Service<Replica>().State.Revision);
        using var other = new ResponseReservation(budget);
        other.Reserve(1L << 40);
        var deletion = new DeleteRangeRequest { Key = First, RangeEnd = ByteString.CopyFromUtf8("b"), PrevKv = true };
        Task<EtcdException?>[] calls = [Call(Scan), Call(Reads[2]), Call(deletion)];
        await Until("all wait for memory", () => budget.WaitingCount == calls.Length);

        _time.Advance(10 * Limit);
        Assert.Equal(revision, Service<Replica>().State.Revision);
        other.Dispose();

        Assert.All(await Task.WhenAll(calls).WaitAsync(Generous, Cancellation), Assert.Null);
    }

    [Fact]
    public async Task The_wait_for_a_lock_has_no_limit()
    {
        Assert.Null(await Call(new LeaseGrantRequest { ID = 1, TTL = 600 }));
        Assert.Null(await Call(new LockRequest { Name = First, Lease = 1 }));
        var revision = Service<Replica>().State.Revision;
        var waiting = Call(new LockRequest { Name = First });
        await Until("the second contender watches the first", () => Service<Grains.Watches.WatchStreams>().SendBuffers.Any());
        Assert.Equal(revision + 1, Service<Replica>().State.Revision);

        _time.Advance(10 * Limit);
        Assert.Null(await Call(new LeaseRevokeRequest { ID = 1 }));
        Assert.Null(await waiting);
    }

    [Fact]
    public async Task A_change_of_members_that_times_out_in_the_engine_has_an_unknown_outcome()
    {
        var failure = await Call(new MemberAddRequest { PeerURLs = { "http://127.0.0.1:1" } });

        Assert.Equal((EtcdError.Timeout, true), (failure?.Error, failure?.OutcomeUnknown));
    }

    private static Task Until(string what, Func<bool> condition) =>
        Eventually.Holds(what, () => Task.FromResult(condition()), Generous, Cancellation);

    private T Service<T>()
        where T : notnull => _server.Services.GetRequiredService<T>();

    // Returns the call's failure, or null.
    private async Task<EtcdException?> Call(IMessage request)
    {
        var method = Service<RpcMethods>().All.First(one => one.Descriptor.InputType == request.Descriptor && one.Unary is not null);
        var origin = new CallOrigin(Caller.Server, "in-cluster");
        using var call = new InProcessCall(method.Path, origin, requiresLeader: false, default, default);
        return (await Service<RequestPipeline>().Unary(method, request, call)).Failure;
    }

    private async Task AssertTimeOut(Task<EtcdException?>[] calls, bool? outcomeUnknown, TimeSpan? left = null)
    {
        var last = TimeSpan.FromMilliseconds(1);
        _time.Advance((left ?? Limit) - last);
        Assert.All(calls, static call => Assert.False(call.IsCompleted, $"{(call.IsCompleted ? call.Result : null)}"));

        _time.Advance(last);
        foreach (var failure in await Task.WhenAll(calls).WaitAsync(Generous, Cancellation))
        {
            Assert.Equal(EtcdError.Timeout, failure?.Error);
            Assert.Equal(outcomeUnknown ?? failure!.OutcomeUnknown, failure!.OutcomeUnknown);
        }
    }

    private sealed class StalledEngine : IClusterGrowth
    {
        public IMembers? Members => null;

        public bool HasStarted => false;

        public Task<IMembers> Grow() => EngineErrors.Map(Task.FromException<IMembers>(new EngineUnavailableException("no leader")));
    }
}
