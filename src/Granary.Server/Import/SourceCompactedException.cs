namespace Granary.Server.Import;

/// <summary>The server that is being copied has compacted changes that were still to be fetched.</summary>
internal sealed class SourceCompactedException() : IOException("the source has compacted revisions that were not yet fetched");
