using Granary.Settings;

namespace Granary.Hosting.Engines;

/// <summary>The differences between the engines that matter outside their modules.</summary>
internal static class EngineTraits
{
    public static bool SurvivesRestart(this Engine engine) => engine != Engine.Memory;

    /// <summary>How many of the voting members must run for a write to commit.</summary>
    public static int QuorumOf(this Engine engine, int voters) => engine == Engine.Postgres ? 1 : (voters / 2) + 1;
}
