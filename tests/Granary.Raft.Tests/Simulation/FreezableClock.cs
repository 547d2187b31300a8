namespace Granary.Raft.Tests.Simulation;

/// <summary>The clock of a virtual machine that does not notice when its hypervisor pauses it.</summary>
internal sealed class FreezableClock : TimeProvider
{
    private long _frozenAt;

    public void Freeze() => Volatile.Write(ref _frozenAt, base.GetTimestamp());

    public override long GetTimestamp() => Volatile.Read(ref _frozenAt) is not 0 and var frozen ? frozen : base.GetTimestamp();
}
