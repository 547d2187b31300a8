using Granary.Grains.KeyRanges;
using Granary.Hosting.Data;
using Granary.Hosting.Engines;
using Granary.Settings;

namespace Granary.Hosting.Stores;

/// <summary>Translates a server's settings for the grains.</summary>
internal static class GrainSettings
{
    public static KeyRangeOptions Of(ServerOptions options) => new()
    {
        StoreId = options.Named?.Id ?? 0,
        Admitted = options.Named?.Admitted.Task ?? Task.CompletedTask,
        CompactionBatchLimit = options.CompactionBatchLimit,
        CompactionSleepInterval = options.CompactionSleepInterval,
        AutoCompaction = options.AutoCompaction,
        RevisionSampleFile = options.Engine.SurvivesRestart() ? DataDirectory.RevisionSamplesIn(options.EffectiveDataDirectory) : null,
        LeaseCheckpoints = options.LeaseCheckpoints,
        Time = options.Time,
        Balancing = options.Balancing,
        ResponseMemoryBytes = options.ResponseMemoryBytes,
        QuotaBytes = options.QuotaBackendBytes,
        IsQuotaFromDisk = options.IsQuotaFromDisk,
    };
}
