namespace Granary.Replication.Engines;

/// <summary>The engine is temporarily unreachable. The request may still have taken effect, and a retry may succeed.</summary>
public sealed class EngineUnavailableException(string reason, Exception? inner = null) : Exception(reason, inner);
