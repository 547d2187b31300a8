using Microsoft.Extensions.Time.Testing;

namespace Granary.Orleans.Tests;

public sealed class WorkerLoopTests
{
    [Fact]
    public async Task Failures_double_the_pause_until_a_step_succeeds_or_lasts_and_a_stop_reports_nothing()
    {
        var time = new SkippingTime();
        using var stopping = new CancellationTokenSource();
        List<string> reports = [];
        var loop = new WorkerLoop(failure => reports.Add(failure.Message))
        {
            Interval = TimeSpan.FromSeconds(7),
            Retries = new(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(4)),
            Time = time,
        };
        var steps = new Queue<string>(["fail", "fail", "fail", "fail", "succeed", "fail", "fail", "last", "stop"]);

        await loop.Run(Step, stopping.Token);

        Assert.Equal([1, 2, 4, 4, 7, 1, 2, 1], time.Pauses);
        Assert.Equal([.. Enumerable.Repeat("fail", 6), "last"], reports);

        async Task Step(CancellationToken cancellationToken)
        {
            var step = steps.Dequeue();
            time.Advance(TimeSpan.FromSeconds(step == "last" ? 5 : 0));
            if (step == "stop")
            {
                await stopping.CancelAsync();
            }

            if (step != "succeed")
            {
                throw new InvalidOperationException(step);
            }
        }
    }

    // Records each pause, and ends it at once.
    private sealed class SkippingTime : FakeTimeProvider
    {
        public List<double> Pauses { get; } = [];

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            Pauses.Add(dueTime.TotalSeconds);
            return System.CreateTimer(callback, state, TimeSpan.Zero, period);
        }
    }
}
