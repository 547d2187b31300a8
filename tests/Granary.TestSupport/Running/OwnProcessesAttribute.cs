using Xunit.v3;

namespace Granary.TestSupport;

/// <summary>
/// Gives each server and command of a quick-tier test a process of its own, in place of the shared host. On the .NET runtime each start
/// then costs seconds of CPU time, so prefer the native tier, whose tests always have processes.
/// </summary>
[AttributeUsage(AttributeTargets.Assembly | AttributeTargets.Class | AttributeTargets.Method)]
public sealed class OwnProcessesAttribute : Attribute, ITraitAttribute
{
    internal const string Trait = "processes";

    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new(Trait, "own")];
}
