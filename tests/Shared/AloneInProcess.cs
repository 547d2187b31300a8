namespace Granary.TestSupport;

/// <summary>Tests that observe the whole process (activity and event listeners, the managed heap, timing) run while no other test does.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class AloneInProcess
{
    public const string Name = "alone in the process";
}
