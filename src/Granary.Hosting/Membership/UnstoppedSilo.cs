using Granary.Hosting.Internals;

namespace Granary.Hosting.Membership;

/// <summary>Stops Orleans' grain directory when a silo is disposed without a stop.</summary>
/// <remarks>
/// Orleans refuses to stop a silo whose start has failed. The disposal ends the membership updates, and the directory then subscribes to
/// them in an endless loop, which occupies a CPU until the process exits. Running the whole lifecycle's stop would end it too, but would
/// wait for the membership table, which may be why the start failed.
/// </remarks>
internal sealed class UnstoppedSilo(IServiceProvider services) : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    // The directory's own lifecycle step, from the start of its stage until the stop of that stage.
    private ILifecycleObserver? _runningDirectory;

    public static void AddTo(IServiceCollection services)
    {
        if (OrleansInternals.GrainDirectory.Check(services))
        {
            services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, UnstoppedSilo>();
        }
    }

    public void Participate(ISiloLifecycle lifecycle) =>
        lifecycle.Subscribe(nameof(UnstoppedSilo), ServiceLifecycleStage.RuntimeServices, RecordStart, RecordStop);

    public void Dispose() => Interlocked.Exchange(ref _runningDirectory, null)?.OnStop(CancellationToken.None).Ignore();

    // An application can replace the directory, and then has none with this name.
    private Task RecordStart(CancellationToken cancellationToken)
    {
        var participants = services.GetServices<ILifecycleParticipant<ISiloLifecycle>>();
        var recorder = new StepRecorder();
        participants.FirstOrDefault(static one => one.GetType().FullName == OrleansInternals.GrainDirectoryClass)?.Participate(recorder);
        _runningDirectory = recorder.Step;
        return Task.CompletedTask;
    }

    private Task RecordStop(CancellationToken cancellationToken)
    {
        _runningDirectory = null;
        return Task.CompletedTask;
    }

    // The directory is internal to Orleans, and offers its stop only to a lifecycle.
    private sealed class StepRecorder : ISiloLifecycle, IDisposable
    {
        public ILifecycleObserver? Step { get; private set; }

        public int HighestCompletedStage => ServiceLifecycleStage.RuntimeInitialize;

        public int LowestStoppedStage => ServiceLifecycleStage.Last;

        public IDisposable Subscribe(string observerName, int stage, ILifecycleObserver observer)
        {
            Step = observer;
            return this;
        }

        public void Dispose() => Step = null;
    }
}
