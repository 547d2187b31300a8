using Granary.TestSupport;

namespace Granary.Benchmarks.Adversity;

/// <summary>A fault of one member of three, the victim. The load is on the other two.</summary>
/// <param name="Inject">Causes the fault and ends it.</param>
internal sealed record Scenario(string Name, bool HitsLeader, Func<Scenario.Context, Task> Inject)
{
    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(3);

    public static IReadOnlyList<Scenario> All { get; } =
    [
        .. OfEitherRole("stopped and restarted", static run => Restart(run, run.Victim.Stop(run.Cancellation))),
        .. OfEitherRole("killed and restarted", static run => Restart(run, run.Victim.Kill(run.Cancellation))),
        .. OfEitherRole("paused", Pause),
        .. OfEitherRole("with a stalled disk", static run => DelayFlushes(run, Duration)),
        .. OfEitherRole("with 200 ms per flush", static run => DelayFlushes(run, TimeSpan.FromMilliseconds(200))),
        .. OfEitherRole("cut off", static run => Partition(run, run.Others)),
        new("follower cut off from the leader only", HitsLeader: false, static run => Partition(run, [run.Leader])),
        new("follower down, and connections reset", HitsLeader: false, Reset),
    ];

    private static Scenario[] OfEitherRole(string name, Func<Context, Task> inject) =>
        [new($"leader {name}", HitsLeader: true, inject), new($"follower {name}", HitsLeader: false, inject)];

    private static async Task Restart(Context run, Task exit)
    {
        await exit;
        await Task.Delay(Duration / 3, run.Cancellation);
        await run.Victim.StartAgain(run.Cancellation);
    }

    private static async Task Pause(Context run)
    {
        Signals.Send(run.Victim.ProcessId, Signals.StandStill);
        await Task.Delay(Duration, CancellationToken.None);
        Signals.Send(run.Victim.ProcessId, Signals.Continue);
    }

    private static async Task Partition(Context run, IEnumerable<Server> from)
    {
        run.Group.Partition(run.Victim, from);
        await Task.Delay(Duration, run.Cancellation);
        run.Group.Heal();
    }

    private static async Task Reset(Context run)
    {
        await run.Victim.Stop(run.Cancellation);
        for (var i = 0; i < 6; i++)
        {
            run.Group.PeerWireOf(run.Others[i % 2]).CloseOpenConnections();
            await Task.Delay(Duration / 6, run.Cancellation);
        }

        await run.Victim.StartAgain(run.Cancellation);
    }

    private static async Task DelayFlushes(Context run, TimeSpan delay)
    {
        const string Calls = "fsync,fdatasync";
        var inject = $"inject={Calls}:delay_enter={(long)delay.TotalMicroseconds}";
        using var strace = Tool.Start(
            await Repository.Tool("get-strace", run.Cancellation),
            ["-f", "-qqq", "-p", $"{run.Victim.ProcessId}", "-e", $"trace={Calls}", "-e", inject, "-o", "/dev/null"]);
        await Task.Delay(Duration, CancellationToken.None);
        if (strace.HasExited)
        {
            throw new InvalidOperationException($"strace has failed: {await strace.StandardError.ReadToEndAsync(run.Cancellation)}");
        }

        strace.Kill();
        await strace.WaitForExitAsync(run.Cancellation);
    }

    internal sealed record Context(MemberGroup Group, Server Leader, Server Victim, CancellationToken Cancellation)
    {
        public List<Server> Others => [.. Group.Servers.Where(server => server != Victim)];
    }
}
