using System.Globalization;
using System.Security.Cryptography;
using Google.Protobuf;
using Grpc.Core;

namespace Granary.Cluster.Tests;

/// <summary>The base of tests of a group of members. A test that fails shows the members' logs.</summary>
public abstract class GroupTest : ClusterTest, IAsyncDisposable
{
    private readonly List<MemberGroup> _groups = [];

    public async ValueTask DisposeAsync()
    {
        foreach (var group in _groups)
        {
            await FailureOutput.DisposeAndShow(group, () => group.Logs);
        }

        OnGroupsDisposed();
        GC.SuppressFinalize(this);
    }

    protected virtual void OnGroupsDisposed()
    {
    }

    /// <summary>Disposes of a group after the test.</summary>
    protected T Own<T>(T group)
        where T : MemberGroup
    {
        _groups.Add(group);
        return group;
    }

    /// <summary>Starts three members. Their election timeout is long enough that a busy machine causes no election.</summary>
    protected Task<MemberGroup> StartThree(ClusterEngine engine, params string[] flags) => StartThree(engine, hasWires: false, flags);

    protected async Task<MemberGroup> StartThree(ClusterEngine engine, bool hasWires, params string[] flags)
    {
        flags = ["--election-timeout=3000", .. flags];
        if (engine == ClusterEngine.Postgres)
        {
            return Own(await PostgresGroup.Start(3, hasWires, diskMebibytes: null, Cancellation, flags));
        }

        var group = Own(new RaftGroup(Product.Granary, flags) { HasWires = hasWires });
        await group.Found(3, Cancellation);
        return group;
    }

    /// <summary>Starts three members of a release. Its build for the .NET runtime needs a longer election timeout still.</summary>
    protected async Task<MemberGroup> StartReleased(ClusterEngine engine, string release)
    {
        const string Timeout = "--election-timeout=5000";
        if (engine == ClusterEngine.Raft)
        {
            var raft = Own(new RaftGroup(Product.Granary, Timeout) { Program = release });
            await raft.Found(3, Cancellation);
            return raft;
        }

        var group = Own(await PostgresGroup.Start(0, hasWires: false, diskMebibytes: null, Cancellation, Timeout));
        group.Program = release;
        for (var i = 0; i < 3; i++)
        {
            await group.Grow(Cancellation);
        }

        return group;
    }

    protected static Task AwaitCurrentVersion(MemberGroup group) => AwaitVersion(group, NextRelease.Version - 1);

    protected static Task AwaitVersion(MemberGroup group, int version) => Task.WhenAll(group.Servers.Select(server => Eventually.Holds(
        "it knows the version",
        async () => await RaftGroup.Metric(server, "granary_cluster_version", Cancellation) >= version,
        Generous,
        Cancellation)));

    protected static Server AnyBut(MemberGroup group, params Server[] others) =>
        group.Servers.First(server => !others.Contains(server));

    protected static async Task<StatusResponse> StatusOf(Server server) =>
        await new Maintenance.MaintenanceClient(server.Channel)
            .StatusAsync(new StatusRequest(), deadline: DateTime.UtcNow + Generous, cancellationToken: Cancellation);

    protected static async Task<string> IdOf(Server server) =>
        (await StatusOf(server)).Header.MemberId.ToString("x", CultureInfo.InvariantCulture);

    protected static async Task<IReadOnlyList<Member>> MembersOf(Server server) =>
        (await Retried(async () => await new Protos.Cluster.ClusterClient(server.Channel)
            .MemberListAsync(new MemberListRequest { Linearizable = true }, cancellationToken: Cancellation))).Members;

    /// <summary>Repeats an idempotent call while the cluster is unavailable.</summary>
    protected static async Task<T> Retried<T>(Func<Task<T>> call)
    {
        T result = default!;
        await Eventually.Holds(
            "the call succeeds",
            async () =>
            {
                try
                {
                    result = await call();
                    return true;
                }
                catch (RpcException exception) when (exception.StatusCode == StatusCode.Unavailable)
                {
                    return false;
                }
            },
            2 * Generous,
            Cancellation);
        return result;
    }

    protected static Task<long> Write(Server server, string key, string value = "") => Retried(() => Put(server, key, value));

    protected static async Task<string?> Read(Server server, string key) => (await Retried(() => Get(server, key)))?.Value.ToStringUtf8();

    /// <summary>Writes values of a mebibyte that do not compress.</summary>
    protected static async Task WriteMebibytes(Server server, string prefix, int count)
    {
        for (var i = 0; i < count; i++)
        {
            var value = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(1 << 20));
            var put = new PutRequest { Key = ByteString.CopyFromUtf8($"{prefix}{i}"), Value = value };
            await Retried(async () => await new KV.KVClient(server.Channel).PutAsync(put, cancellationToken: Cancellation));
        }
    }

    /// <summary>Checks that the members have the same key-values at the same revision.</summary>
    protected static async Task AssertEqualReplicas(params IReadOnlyList<Server> servers)
    {
        var revision = await Write(servers[0], "compared");
        var hashes = new List<uint>();
        foreach (var server in servers)
        {
            await Read(server, "compared");
            hashes.Add((await Retried(async () => await new Maintenance.MaintenanceClient(server.Channel)
                .HashKVAsync(new HashKVRequest { Revision = revision }, cancellationToken: Cancellation))).Hash);
        }

        Assert.Single(hashes.Distinct());
    }

    protected static async Task MakeLeader(MemberGroup group, Server successor)
    {
        const string Expected = "^etcdserver: (not leader|no leader|request timed out|bad leader transferee)$";
        var request = new MoveLeaderRequest { TargetID = (await StatusOf(successor)).Header.MemberId };
        await Eventually.Holds("the leadership has moved", HasMoved, Generous, Cancellation);

        async Task<bool> HasMoved()
        {
            var leader = await group.AwaitLeader(Generous, Cancellation);
            if (leader != successor)
            {
                // A transfer can fail on a busy machine, and is then repeated.
                var maintenance = new Maintenance.MaintenanceClient(leader.Channel);
                var options = new CallOptions(deadline: DateTime.UtcNow + Generous, cancellationToken: Cancellation);
                if (await Record.ExceptionAsync(async () => await maintenance.MoveLeaderAsync(request, options)) is { } failure)
                {
                    Assert.Matches(Expected, Assert.IsType<RpcException>(failure).Status.Detail);
                }
            }

            return leader == successor;
        }
    }

    protected static Task Logs(Server server, string words) =>
        Eventually.Holds(
            $"the log has \"{words}\"",
            () => Task.FromResult(server.Log.Contains(words, StringComparison.Ordinal)),
            2 * Generous,
            Cancellation);

    /// <summary>Runs etcdctl, and requires it to succeed.</summary>
    protected static async Task<string> Etcdctl(Server server, params string[] arguments)
    {
        var run = await Tool.Etcdctl(server, Cancellation, arguments);
        Assert.True(run.ExitCode == 0, run.All);
        return run.Output;
    }

    protected static async Task AssertRefused(Server server, params string[] words)
    {
        var (exitCode, said) = await server.StartExpectingRefusal(Cancellation);
        Assert.Equal(1, exitCode);
        Assert.All(words, part => Assert.Contains(part, said.Split('\n')[^1], StringComparison.Ordinal));
    }
}
