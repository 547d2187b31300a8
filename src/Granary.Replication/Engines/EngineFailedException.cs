namespace Granary.Replication.Engines;

/// <summary>The engine cannot be used as it is configured, or holds a different log. A retry does not help.</summary>
public sealed class EngineFailedException(string message, Exception? inner = null) : Exception(message, inner);
