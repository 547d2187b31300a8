using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Routing;
using Granary.Api.Routing.Writes;
using Granary.Grains.KeyRanges;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication.Roles;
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
        using var deadline = server.Services.GetRequiredService<RequestDeadlines>().Start(Cancellation);
        await server.Services.GetRequiredService<Keyspace>().Put(put, Caller.Server, deadline);
        var budget = new ResponseBudget(maxBytes: 1, maxReading: 1);
        using var other = new ResponseReservation(budget);
        using var reservation = new ResponseReservation(budget, copies: 1);
        other.Reserve(ValueBytes);
        server.Leadership.LogsOrigins = true;
        server.Leadership.IsFollower = !isRebuilt;

        var write = new LeaderWrite<DeleteRangeResponse>(
            SendUnreserved, static applied => applied.Replay().DeleteRange(Deletion, Cancellation), Reservation: reservation);
        var writes = server.Services.GetRequiredService<LeaderWrites>();
        var deleting = writes.Write(write, static response => response.Header, Caller.Server, deadline);
        await Eventually.Holds(
            "it waits or ends", () => Task.FromResult(budget.WaitingCount == 1 || deleting.IsCompleted), Generous, Cancellation);
        Assert.False(deleting.IsCompleted);

        other.Dispose();
        Assert.Equal(ValueBytes, Assert.Single((await deleting).PrevKvs).Value.Length);
        Assert.InRange(budget.Bytes, ValueBytes, 2 * ValueBytes);

        async ValueTask<DeleteRangeResponse> SendUnreserved(Leader leader, Caller caller)
        {
            var range = server.Services.GetRequiredService<GrainRouter>().Writer(leader, Key);
            var response = await range.DeleteRange(Deletion, caller, reservation: null, Cancellation);
            return isRebuilt ? throw new EtcdException(EtcdError.Timeout, outcomeUnknown: true) : response;
        }
    }
}
