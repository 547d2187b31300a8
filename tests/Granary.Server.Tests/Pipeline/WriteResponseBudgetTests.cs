using Google.Protobuf;
using Granary.Api.Routing;
using Granary.Api.Routing.Writes;
using Granary.Grains.KeyRanges;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas.Outcomes;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Server.Tests.Pipeline;

/// <summary>A large response for which the leader's grain has reserved nothing still waits for the member's budget.</summary>
public sealed class WriteResponseBudgetTests
{
    private const int ValueBytes = 2 << 20;

    private static readonly ByteString Key = ByteString.CopyFromUtf8("k");
    private static readonly DeleteRangeRequest Deletion = new() { Key = Key, RangeEnd = ByteString.CopyFromUtf8("l"), PrevKv = true };

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_rebuilt_or_forwarded_response_waits_for_memory(bool isRebuilt)
    {
        await using var server = await PipelineServer.Start();
        var put = new PutRequest { Key = Key, Value = ByteString.CopyFrom(new byte[ValueBytes]) };
        await server.Services.GetRequiredService<Keyspace>().Put(put, Caller.Server, Cancellation);
        var budget = new ResponseBudget(maxBytes: 1, maxReading: 1);
        using var other = new ResponseReservation(budget);
        using var reservation = new ResponseReservation(budget, copies: 1);
        Assert.True(other.TryTake());
        server.Leadership.LogsOrigins = true;
        server.Leadership.IsFollower = !isRebuilt;

        var write = new UnreservedDeletion(server.Services.GetRequiredService<GrainRouter>(), reservation, losesResponse: isRebuilt);
        var deleting = server.Services.GetRequiredService<LeaderWrites>().Write(write, Caller.Server, Cancellation);
        await Eventually.Holds(
            "it waits or ends", () => Task.FromResult(budget.WaitingCount == 1 || deleting.IsCompleted), Generous, Cancellation);
        Assert.False(deleting.IsCompleted);

        other.Dispose();
        Assert.Equal(ValueBytes, Assert.Single((await deleting).PrevKvs).Value.Length);
        Assert.InRange(budget.Bytes, ValueBytes, 2 * ValueBytes);
    }

    private sealed class UnreservedDeletion(GrainRouter router, ResponseReservation reservation, bool losesResponse)
        : IKeyWrite<DeleteRangeResponse>
    {
        public ResponseReservation Reservation => reservation;

        public async ValueTask<DeleteRangeResponse?> Send(Leader leader, Caller caller)
        {
            var response = await router.Writer(leader, Key).DeleteRange(Deletion, caller, reservation: null, Cancellation);
            return losesResponse ? throw new EtcdException(EtcdError.Timeout, outcomeUnknown: true) : response;
        }

        public DeleteRangeResponse Rebuild(AppliedWrite applied) => applied.Replay().DeleteRange(Deletion, Cancellation);

        public ResponseHeader HeaderOf(DeleteRangeResponse response) => response.Header;
    }
}
