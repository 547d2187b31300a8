using Google.Protobuf;
using Granary.Api.Pipeline;
using Granary.Hosting;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Settings;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Server.Tests.Capacity;

/// <summary>A store that reaches its quota: which requests are rejected, and how it recovers.</summary>
public sealed class QuotaTests
{
    private const int QuotaBytes = 4 << 20;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Engine.Memory)]
    [InlineData(Engine.Embedded)]
    public async Task A_full_store_raises_the_alarm_frees_space_and_resumes_when_it_is_disarmed(object engine)
    {
        await using var server = await InProcessServer.Start(
            Cancellation, options => options with { Engine = (Engine)engine, QuotaBackendBytes = QuotaBytes });
        var maintenance = new Maintenance.MaintenanceClient(server.Channel);
        await Fill(server);
        var alarm = Assert.Single((await maintenance.AlarmAsync(new AlarmRequest(), cancellationToken: Cancellation)).Alarms);
        Assert.Equal((server.Replica.State.MemberId, AlarmType.Nospace), (alarm.MemberID, alarm.Alarm));

        // Freeing space does not by itself clear the alarm.
        await server.Kv.DeleteRangeAsync(
            new DeleteRangeRequest { Key = Key(""), RangeEnd = ByteString.CopyFrom(0) }, cancellationToken: Cancellation);
        await server.Kv.CompactAsync(
            new CompactionRequest { Revision = server.Replica.State.Revision, Physical = true }, cancellationToken: Cancellation);
        await maintenance.DefragmentAsync(new DefragmentRequest(), cancellationToken: Cancellation);
        Assert.True(server.Replica.Store.SizeBytes < QuotaBytes, $"{server.Replica.Store.SizeBytes} bytes are left");
        await MustBeFull(server);

        await maintenance.AlarmAsync(
            new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Deactivate, MemberID = alarm.MemberID, Alarm = AlarmType.Nospace },
            cancellationToken: Cancellation);
        await server.Kv.PutAsync(new PutRequest { Key = Key("again") }, cancellationToken: Cancellation);
    }

    [Fact]
    public async Task The_alarm_outlives_a_restart()
    {
        var directory = Directory.CreateTempSubdirectory("granary-quota-").FullName;
        ServerOptions Embedded(ServerOptions options) => options with { Engine = Engine.Embedded, DataDirectory = directory, QuotaBackendBytes = QuotaBytes };
        await using (var server = await InProcessServer.Start(Cancellation, Embedded))
        {
            await Fill(server);
        }

        await using (var server = await InProcessServer.Start(
            Cancellation, options => Embedded(options) with { QuotaBackendBytes = 1 << 30 }))
        {
            await MustBeFull(server);
        }

        Directory.Delete(directory, recursive: true);
    }

    [Fact]
    public async Task Steady_overwrites_of_large_values_stay_level_without_a_defragmentation()
    {
        const int Keys = 100;
        const int KeysPerRound = 20;
        const long LiveBytes = Keys * 500_000L;
        await using var server = await InProcessServer.Start(
            Cancellation, static options => options with { Engine = Engine.Embedded, QuotaBackendBytes = 64 << 20 });
        var maintenance = new Maintenance.MaintenanceClient(server.Channel);
        for (var i = 0; i < Keys + (6 * KeysPerRound); i++)
        {
            var revision = (await server.Kv.PutAsync(Large(i * 7 % Keys), cancellationToken: Cancellation)).Header.Revision;
            if (i >= Keys && i % KeysPerRound == KeysPerRound - 1)
            {
                await server.Kv.CompactAsync(
                    new CompactionRequest { Revision = revision, Physical = true }, cancellationToken: Cancellation);
                var status = await maintenance.StatusAsync(new StatusRequest(), cancellationToken: Cancellation);
                Assert.InRange(status.DbSizeInUse, LiveBytes, 1.001 * LiveBytes);
                Assert.InRange(status.DbSize, LiveBytes, LiveBytes + (30 << 20));
            }
        }
    }

    [Fact]
    public async Task A_compaction_alone_makes_space_for_writes()
    {
        await using var server = await InProcessServer.Start(
            Cancellation, static options => options with { Engine = Engine.Embedded, QuotaBackendBytes = QuotaBytes });
        for (var i = 0; i < 30; i++)
        {
            var revision = (await server.Kv.PutAsync(Large(i % 5), cancellationToken: Cancellation)).Header.Revision;
            await server.Kv.CompactAsync(new CompactionRequest { Revision = revision }, cancellationToken: Cancellation);
        }

        Assert.Empty(server.Replica.State.Alarms);
    }

    [Fact]
    public async Task Data_that_compresses_counts_for_the_space_that_it_takes()
    {
        await using var server = await InProcessServer.Start(
            Cancellation, static options => options with { Engine = Engine.Embedded, QuotaBackendBytes = QuotaBytes });
        for (var i = 0; i < 20; i++)
        {
            var put = new PutRequest { Key = Key($"k{i}"), Value = ByteString.CopyFrom(new byte[500_000]) };
            await server.Kv.PutAsync(put, cancellationToken: Cancellation);
            server.Replica.Flush();
        }

        Assert.True(server.Replica.Sizes.RetainedBytes > 2 * QuotaBytes);
        Assert.Empty(server.Replica.State.Alarms);
    }

    // Writing 2 GiB would take minutes, so the quota is asked to admit a single write of that size.
    [Theory]
    [InlineData("-1", true)]
    [InlineData("0", false)]
    public async Task A_negative_quota_admits_more_than_the_default_quota_does(string flag, bool isAdmitted)
    {
        var read = ServerSettings.Read(new Dictionary<string, string> { ["quota-backend-bytes"] = flag }, configFile: null,
            new Dictionary<string, string>(), Assert.Fail);
        await using var server = await InProcessServer.Start(
            Cancellation, options => options with { QuotaBackendBytes = read.QuotaBackendBytes });
        for (var i = 0; i < 10; i++)
        {
            await server.Kv.PutAsync(Large(i), cancellationToken: Cancellation);
        }

        Assert.Equal(isAdmitted, server.Services.GetRequiredService<Quota>().TryAdmit(2L << 30));
    }

    private static async Task Fill(InProcessServer server)
    {
        for (var i = 0; ; i++)
        {
            Assert.True(i < 100, "the quota is never met");
            try
            {
                await server.Kv.PutAsync(Large(i), cancellationToken: Cancellation);
            }
            catch (RpcException exception)
            {
                Assert.Equal((EtcdError.NoSpace.Code, EtcdError.NoSpace.Text), (exception.StatusCode, exception.Status.Detail));
                return;
            }
        }
    }

    private static async Task MustBeFull(InProcessServer server)
    {
        var error = await Assert.ThrowsAsync<RpcException>(
            async () => await server.Kv.PutAsync(new PutRequest { Key = Key("one more") }, cancellationToken: Cancellation));
        Assert.Equal(EtcdError.NoSpace.Text, error.Status.Detail);
    }

    // The value is incompressible.
    private static PutRequest Large(int i)
    {
        var value = new byte[500_000];
        new Random(i).NextBytes(value);
        return new PutRequest { Key = Key($"k{i}"), Value = ByteString.CopyFrom(value) };
    }

    private static ByteString Key(string key) => key.Length == 0 ? ByteString.CopyFrom(0) : ByteString.CopyFromUtf8(key);
}
