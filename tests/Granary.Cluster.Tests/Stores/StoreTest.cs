using System.Text.RegularExpressions;
using Granary.Protos.Admin;
using Grpc.Core;
using Grpc.Net.Client;
using static Granary.TestSupport.Utf8Text;

namespace Granary.Cluster.Tests.Stores;

/// <summary>The base of tests of named stores.</summary>
public abstract class StoreTest : GroupTest
{
    protected static CallOptions Call => new(deadline: DateTime.UtcNow + Generous, cancellationToken: Cancellation);

    protected StoreCluster Stores { get; private set; } = null!;

    protected IReadOnlyList<Server> Members => Stores.Group.Servers;

    protected StoreAdmin.StoreAdminClient Admin => Stores.Admin;

    protected static async Task<string?> Read(GrpcChannel channel, string key) =>
        (await Retried(async () => await new KV.KVClient(channel).RangeAsync(new() { Key = Bytes(key) }, Call)))
            .Kvs.SingleOrDefault()?.Value.ToStringUtf8();

    protected static async Task AssertFails<T>(AsyncUnaryCall<T> call, StatusCode code, string words)
    {
        var failure = await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync);
        var isExpected = failure.StatusCode == code && failure.Status.Detail.Contains(words, StringComparison.Ordinal);
        Assert.True(isExpected, $"expected {code} with \"{words}\", but got {failure.Status}");
    }

    protected static string DirectoryOf(StoreStatus store, Server server) =>
        Path.Combine(server.DataDirectory, "stores", $"{store.Id:x16}");

    protected static Task Until(string what, Func<bool> holds) =>
        Eventually.Holds(what, () => Task.FromResult(holds()), Generous, Cancellation);

    /// <summary>Creates the group without members. Its election timeout is long enough that a busy machine causes no election.</summary>
    protected RaftGroup NewGroup(params string[] flags) => NewGroup(hasWires: false, flags);

    protected RaftGroup NewGroup(bool hasWires, params string[] flags)
    {
        Stores = new StoreCluster(Own(new RaftGroup(Product.Granary, ["--election-timeout=3000", .. flags]) { HasWires = hasWires }));
        return Stores.Group;
    }

    /// <summary>Starts the members, and returns the first.</summary>
    protected async Task<Server> Found(int size, params string[] flags)
    {
        NewGroup(flags);
        await Stores.Found(size, Cancellation);
        return Members[0];
    }

    protected Task<StoreStatus> Create(string store, Action<StoreCreateRequest>? configure = null) =>
        Stores.Create(store, Cancellation, configure);

    protected Task<StoreStatus> AwaitPreferredLeader(string store) => Stores.Await(
        store, static status => status.State == StoreStatus.Types.State.Ready && status.Leader == status.PreferredLeader, Cancellation);

    /// <summary>The term in which a write commits.</summary>
    protected async Task<ulong> TermOf(string store) =>
        (await new KV.KVClient(Stores.Connect(store, Members[0])).PutAsync(new() { Key = Bytes("term") }, Call)).Header.RaftTerm;

    protected async Task<ulong> ReplicaId(string store, Server server) =>
        (await new Maintenance.MaintenanceClient(Stores.Connect(store, server)).StatusAsync(new(), Call)).Header.MemberId;

    protected List<Server> HostsOf(StoreStatus store) => [.. store.Replicas.Select(replica => Stores.MemberNamed(replica.Member))];

    protected Task<long> Write(string store, Server server, string key, string value)
    {
        var channel = Stores.Connect(store, server);
        return Retried(() => Put(channel, key, value));
    }

    protected Task<string?> Read(string store, Server server, string key) => Read(Stores.Connect(store, server), key);

    protected Task Move(string store, Server from, Server to) =>
        Retried(async () => await Admin.StoreMoveAsync(new() { Name = store, From = from.MemberName, To = to.MemberName }, Call));

    /// <summary>Returns the first member that logs a matching line from now on.</summary>
    protected Task<Server> WhenLogged(string pattern, Action? then = null)
    {
        var logged = new TaskCompletionSource<Server>(TaskCreationOptions.RunContinuationsAsynchronously);
        foreach (var member in Members)
        {
            member.OnLogLine = line =>
            {
                if (!logged.Task.IsCompleted && Regex.IsMatch(line, pattern))
                {
                    then?.Invoke();
                    logged.TrySetResult(member);
                }
            };
        }

        return logged.Task;
    }

    protected override void OnGroupsDisposed() => Stores?.Dispose();
}
