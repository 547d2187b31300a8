using Granary.Nemesis.Tests.Machines;

namespace Granary.Nemesis.Tests;

/// <summary>The faults of disks and clocks have the effects that the nemesis relies on.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class MachineTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Needs(Need.LoopDevices, Need.Mounts)]
    public async Task A_power_cut_keeps_only_what_was_flushed()
    {
        await using var server = Server.NotStarted(Product.Granary);
        await using var disk = new VolatileDisk(server.Home);
        await disk.Format();
        var path = Path.Combine(server.Home, "file");
        await File.WriteAllTextAsync(path, "flushed", Cancellation);
        await Command.Run("sync", path);
        await File.AppendAllTextAsync(path, " and lost", Cancellation);

        await disk.CutPower();
        Assert.Equal("flushed", await File.ReadAllTextAsync(path, Cancellation));
    }

    [Fact]
    [Needs(Need.Linker)]
    public async Task A_write_waits_for_a_stalled_flush()
    {
        await using var server = Server.NotStarted(Product.Granary);
        using var machine = new Machine(server);
        await machine.Install(Cancellation);
        await server.StartAgain(Cancellation);
        var kv = new KV.KVClient(server.Channel);
        await kv.PutAsync(new PutRequest { Key = Bytes("first") }, cancellationToken: Cancellation);

        machine.DelayFlushes(TimeSpan.FromDays(1));
        var put = kv.PutAsync(new PutRequest { Key = Bytes("second") }, cancellationToken: Cancellation).ResponseAsync;
        await Assert.ThrowsAsync<TimeoutException>(() => put.WaitAsync(TimeSpan.FromSeconds(1), Cancellation));
        machine.DelayFlushes(TimeSpan.Zero);
        await put;
    }

    [Fact]
    [Needs(Need.Linker)]
    public async Task A_server_sees_a_step_of_its_clock_but_not_a_freeze()
    {
        await using var group = new RaftGroup(Product.Granary, "--engine=raft");
        var server = group.Prepare(1)[0];
        using var machine = new Machine(server);
        await machine.Install(Cancellation);
        await group.StartAll(Cancellation);
        var leases = new Lease.LeaseClient(server.Channel);
        var lease = await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 8 }, cancellationToken: Cancellation);

        machine.StepClock(TimeSpan.FromDays(1));
        Assert.True(await machine.Freeze(() => Task.Delay(TimeSpan.FromSeconds(lease.TTL), Cancellation), Cancellation));
        Assert.True(
            (await leases.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = lease.ID }, cancellationToken: Cancellation)).TTL > 0);
        await Eventually.Holds("the server reports the next day", IsAhead, Generous, Cancellation);

        async Task<bool> IsAhead()
        {
            using var http = Channels.RawHttp2(server.Address);
            using var response = await http.GetAsync(new Uri($"{server.Address}/health"), Cancellation);
            return response.Headers.Date > DateTimeOffset.UtcNow.AddHours(23);
        }
    }
}
