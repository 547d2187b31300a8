namespace Granary.Grains.Replication;

/// <summary>The phase that this member reports to the others.</summary>
internal sealed class LocalPhase
{
    // A program may handle a stop signal and continue to run.
    private const long SignalValidityMilliseconds = 120_000;

    private volatile MemberPhase _phase = MemberPhase.Running;
    private long _signalExpiry;

    public MemberPhase Current =>
        _phase == MemberPhase.Running && Environment.TickCount64 < Volatile.Read(ref _signalExpiry) ? MemberPhase.Draining : _phase;

    public void Enter(MemberPhase phase) => _phase = phase;

    /// <summary>Reports the member as draining, although the program stops the server only after its other work.</summary>
    public void RecordStopSignal() => Volatile.Write(ref _signalExpiry, Environment.TickCount64 + SignalValidityMilliseconds);
}
