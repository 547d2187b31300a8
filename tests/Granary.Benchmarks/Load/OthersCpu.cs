namespace Granary.Benchmarks.Load;

/// <summary>Measures the CPU usage of processes other than this one and a server, from its creation.</summary>
internal sealed class OthersCpu
{
    private readonly int _serverId;
    private readonly MachineSample _machine = MachineSample.Now();
    private readonly TimeSpan _ours;

    private OthersCpu(int serverId)
    {
        _serverId = serverId;
        _ours = Ours();
    }

    public static OthersCpu Watch(int serverId) => new(serverId);

    /// <summary>The other processes' fraction of all CPUs.</summary>
    public double Share() => MachineSample.Now().ShareOfOthers(_machine, Ours() - _ours);

    private TimeSpan Ours() => ProcessSample.Of(Environment.ProcessId).Cpu + ProcessSample.Of(_serverId).Cpu;
}
