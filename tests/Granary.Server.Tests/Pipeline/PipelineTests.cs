using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Metrics;
using Granary.Api.Pipeline;
using Granary.Client;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.TestSupport;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Server.Tests.Pipeline;

/// <summary>Each rule of the request pipeline holds for every adapter.</summary>
public sealed class PipelineTests
{
    private static readonly PutRequest Small = new() { Key = ByteString.CopyFromUtf8("k") };

    private static readonly Dictionary<string, Rule> Rules = new()
    {
        ["an ordinary put succeeds"] = new(new EtcdError(StatusCode.OK, "")),
        ["a service's error is returned as it is"] = new(EtcdError.EmptyKey) { Request = new PutRequest() },
        ["a learner rejects a write"] = new(EtcdError.NotSupportedForLearner) { Arrange = static server => Set(() => server.Leadership.IsLearner = true) },
        ["a call that requires a leader fails without one"] = new(EtcdError.NoLeader) { RequiresLeader = true, Arrange = static server => Set(() => server.Leadership.IsLeaderAlive = false) },
        ["other calls wait for a leader"] = new(new EtcdError(StatusCode.OK, "")) { Arrange = static server => Set(() => server.Leadership.IsLeaderAlive = false) },
        ["the quota rejects a write"] = new(EtcdError.NoSpace) { Request = new PutRequest(Small) { Value = ByteString.CopyFrom(new byte[PipelineServer.QuotaBytes]) } },
        ["an unexpected exception is not disclosed"] = new(new EtcdError(StatusCode.Unknown, CallErrors.InternalError))
        {
            Arrange = static server => Set(() => server.Leadership.BeforeWrite = static _ => throw new InvalidOperationException("a secret")),
        },
        ["an unresponsive grain is a timeout"] = new(EtcdError.Timeout) { Arrange = static server => Set(() => server.Leadership.BeforeWrite = static _ => throw new TimeoutException()) },
        ["an anonymous caller is denied"] = new(EtcdError.UserEmpty) { Arrange = EnableAuthentication },
    };

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static TheoryData<string> Names() => [.. Rules.Keys];

    [Theory]
    [MemberData(nameof(Names))]
    public async Task Every_adapter_returns_counts_and_audits_the_same_outcome(string name)
    {
        var rule = Rules[name];
        await using var server = await PipelineServer.Start();
        await rule.Arrange(server);
        var puts = server.Services.GetRequiredService<RpcMetrics>().Find(PipelineServer.PutPath)!;
        var calls = 0;
        foreach (var adapter in Enum.GetValues<Adapter>())
        {
            calls++;
            Assert.Equal((adapter, (rule.Outcome.Code, rule.Outcome.Text)), (adapter, await server.Put(adapter, rule.Request, rule.RequiresLeader)));
            Assert.Equal((adapter, calls, calls), (adapter, puts.Started, puts.Handled(rule.Outcome.Code)));

            var entries = server.AuditEntries.Where(static entry => entry.GetProperty("method").GetString() == PipelineServer.PutPath).ToList();
            Assert.Equal((adapter, calls, $"{rule.Outcome.Code}"), (adapter, entries.Count, entries[^1].GetProperty("result").GetString()));
            Assert.StartsWith(
                adapter == Adapter.InProcess ? "in-cluster" : "ipv4:127.0.0.1:", entries[^1].GetProperty("peer").GetString(),
                StringComparison.Ordinal);
        }

        var state = server.Services.GetRequiredService<Replica>().State;
        Assert.Equal(rule.Outcome.Code == StatusCode.OK ? 1 + calls : 1, state.Revision);
        Assert.Equal(rule.Outcome == EtcdError.NoSpace, state.HasAlarm(AlarmType.Nospace));
    }

    [Fact]
    public async Task Every_adapter_cancels_the_service_at_the_deadline()
    {
        await using var server = await PipelineServer.Start();
        foreach (var adapter in Enum.GetValues<Adapter>())
        {
            var waits = new System.Collections.Concurrent.ConcurrentQueue<Task>();
            server.Leadership.BeforeWrite = token =>
            {
                var wait = Task.Delay(Timeout.Infinite, token);
                waits.Enqueue(wait);
                return wait;
            };

            // On a busy machine the deadline may pass before the call has reached the service.
            for (var timeout = TimeSpan.FromMilliseconds(100); waits.IsEmpty; timeout *= 2)
            {
                Assert.InRange(timeout.TotalSeconds, 0, 60);
                Assert.Equal((adapter, StatusCode.DeadlineExceeded), (adapter, (await server.Put(adapter, Small, timeout: timeout)).Code));
            }

            await Eventually.Holds(
                $"the service has stopped waiting ({adapter})",
                () => Task.FromResult(waits.All(static wait => wait.IsCanceled)),
                TimeSpan.FromSeconds(60),
                Cancellation);
        }
    }

    [Fact]
    public async Task The_table_has_every_method_of_etcds_services()
    {
        await using var server = await PipelineServer.Start();
        var declared = EtcdServices.All.Where(static service => !service.FullName.StartsWith("grpc.", StringComparison.Ordinal)).SelectMany(static service => service.Methods);
        var table = server.Services.GetRequiredService<RpcMethods>().All;
        Assert.Equal(declared.Select(static method => method.FullName).Order(), table.Select(static method => method.Descriptor.FullName).Order());
        Assert.All(table, static method => Assert.Equal(
            (method.Descriptor.IsClientStreaming, method.Descriptor.IsServerStreaming), (method.Duplex is not null, method.Unary is null)));
    }

    private static Task Set(Action change)
    {
        change();
        return Task.CompletedTask;
    }

    private static async Task EnableAuthentication(PipelineServer server)
    {
        var administration = server.Services.CreateInProcessClient().Administration;
        await administration.AddRoleAsync("root", Cancellation);
        await administration.AddUserAsync("root", "secret", Cancellation);
        await administration.GrantRoleAsync("root", "root", Cancellation);
        await administration.EnableAuthenticationAsync(Cancellation);
    }

    private sealed record Rule(EtcdError Outcome)
    {
        public PutRequest Request { get; init; } = Small;

        public bool RequiresLeader { get; init; }

        public Func<PipelineServer, Task> Arrange { get; init; } = static _ => Task.CompletedTask;
    }
}
