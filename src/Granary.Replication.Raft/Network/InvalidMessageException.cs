namespace Granary.Replication.Raft.Network;

/// <summary>The other side has sent a message that no member with these settings sends. The connection is closed.</summary>
internal sealed class InvalidMessageException(string message) : IOException(message);
