namespace Granary.Grains.Replication;

/// <summary>The phase that this member reports to the others.</summary>
internal sealed class LocalPhase
{
    private volatile MemberPhase _phase = MemberPhase.Running;

    public MemberPhase Current => _phase;

    public void Enter(MemberPhase phase) => _phase = phase;
}
