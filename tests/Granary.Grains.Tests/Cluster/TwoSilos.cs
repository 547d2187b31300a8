using System.Collections.Concurrent;
using Google.Protobuf;
using Granary.Grains.Hosting;
using Granary.Grains.KeyRanges;
using Granary.Model;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Granary.Storage.Stores.Memory;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.TestingHost;

namespace Granary.Grains.Tests.Cluster;

/// <summary>
/// A leader and a follower with the real grains, each with its own replica. Tests call from the follower, so every call to one of the
/// leader's grains is serialized.
/// </summary>
internal sealed class TwoSilos : IAsyncDisposable
{
    /// <summary>Bounds every wait. Only a failing test takes this long.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly Replica _leaderReplica = new(new MemoryStore());
    private readonly Replica _followerReplica = new(new MemoryStore());
    private readonly InProcessTestCluster _cluster;
    private readonly ConcurrentQueue<(string Method, object? FirstArgument)> _calls = new();

    private TwoSilos(TimeProvider? leaderTime, TimeProvider? followerMessagingTime, KeyRangeOptions options)
    {
        Log = new InMemoryLog(_leaderReplica, _followerReplica);
        var silos = 0;
        var builder = new InProcessTestClusterBuilder(2);
        builder.Options.InitializeClientOnDeploy = false;
        builder.Options.ConfigureFileLogging = false;
        builder.ConfigureSilo((_, silo) =>
        {
            var isLeader = Interlocked.Increment(ref silos) == 1;
            silo.AddGranaryGrains(options);
            var replica = isLeader ? _leaderReplica : _followerReplica;
            silo.Services.AddGranaryStore(options, replica, isLeader ? Log : new InMemoryLog(), new FixedLeadership(isLeader));

            silo.AddIncomingGrainCallFilter(async call =>
            {
                var argument = call.Request.GetArgumentCount() == 0 ? null : call.Request.GetArgument(0);
                var invocation = call.Invoke();
                _calls.Enqueue((call.MethodName, argument));
                await invocation;
                AfterCall?.Invoke(call.MethodName);
            });

            // Longer than Timeout, so that Orleans' own timeout cannot stand in for a cancellation.
            silo.Configure<SiloMessagingOptions>(static messaging => messaging.ResponseTimeout = 4 * Timeout);
            if (isLeader && leaderTime is not null)
            {
                silo.Services.AddSingleton(leaderTime);
            }

            if (!isLeader && followerMessagingTime is not null)
            {
                silo.Services.AddKeyedSingleton(TimeProviderNames.Messaging, followerMessagingTime);
            }
        });
        _cluster = builder.Build();
    }

    public static long Term => AppliedLog.Founding.Term;

    public InMemoryLog Log { get; }

    /// <summary>Receives the method of each grain call that returns, on the grain's scheduler.</summary>
    public Action<string>? AfterCall { get; set; }

    public IServiceProvider Leader => Silo(isLeader: true).ServiceProvider;

    public IServiceProvider Follower => Silo(isLeader: false).ServiceProvider;

    /// <summary>The follower's grain factory.</summary>
    public IGrainFactory Grains => Follower.GetRequiredService<IGrainFactory>();

    /// <summary>The follower's reference to the leader's only range.</summary>
    public IKeyRangeGrain Range => Grains.GetGrain<IKeyRangeGrain>(KeyRangeGrainKey.Of(Term, AppliedLog.Founding.Ranges.IdAt(0)));

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <param name="leaderTime">The leader's clock; null for the system's.</param>
    /// <param name="followerMessagingTime">The clock by which the follower's calls time out; null for the system's.</param>
    /// <param name="options">The options of the grains; null for the defaults.</param>
    public static async Task<TwoSilos> Start(
        TimeProvider? leaderTime = null, TimeProvider? followerMessagingTime = null, KeyRangeOptions? options = null)
    {
        var silos = new TwoSilos(leaderTime, followerMessagingTime, options ?? new KeyRangeOptions());
        await silos._cluster.DeployAsync();
        ((FixedLeadership)silos.Follower.GetRequiredService<ILeadership>()).Follow(silos.Silo(isLeader: true).SiloAddress);
        return silos;
    }

    public static Task WaitUntil(string what, Func<bool> condition) =>
        Eventually.Holds(what, () => Task.FromResult(condition()), Timeout, Cancellation);

    /// <summary>The number of grain calls of a method that have begun to run.</summary>
    public int CallsOf(string method) => _calls.Count(call => call.Method == method);

    /// <summary>The first argument of the last such call.</summary>
    public T LastArgumentOf<T>(string method) => (T)_calls.Last(call => call.Method == method).FirstArgument!;

    /// <summary>Puts a key from the follower.</summary>
    public Task<PutResponse> Put(string key, CancellationToken cancellationToken) => Put(key, lease: 0, cancellationToken);

    /// <inheritdoc cref="Put(string, CancellationToken)"/>
    public Task<PutResponse> Put(string key, long lease, CancellationToken cancellationToken) =>
        Range.Put(new PutRequest { Key = ByteString.CopyFromUtf8(key), Lease = lease }, Caller.Server, cancellationToken).AsTask();

    /// <summary>Returns all keys of the follower's replica.</summary>
    public async Task<string[]> Keys()
    {
        var all = new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };
        var response = await Grains.GetGrain<IKeyRangeReaderGrain>(0).Range(all, Caller.Server, null, Cancellation);
        return [.. response!.Kvs.Select(static keyValue => keyValue.Key.ToStringUtf8())];
    }

    public async ValueTask DisposeAsync()
    {
        Log.Resume();
        await _cluster.DisposeAsync();
        _leaderReplica.Dispose();
        _followerReplica.Dispose();
    }

    private InProcessSiloHandle Silo(bool isLeader) =>
        _cluster.Silos.Single(silo => silo.ServiceProvider.GetRequiredService<ILeadership>().Leader.IsLocal == isLeader);
}
