namespace Granary.Grains.Maintenance;

/// <summary>The quota's limit on the history that automatic compaction keeps for subscribers.</summary>
public interface IHistoryBudget
{
    /// <summary>Whether history may outlast its retention without the risk that the store rejects writes.</summary>
    bool AllowsMoreHistory { get; }
}
