using Granary.Hosting.Data;
using Granary.Replication.Transitions;

namespace Granary.Hosting.Engines;

/// <summary>The parts of a single server that continue as those of a member when it grows.</summary>
internal sealed record EmbeddedStorage(DiskReplica Disk, StandaloneLog Log, StandaloneErasure LogErasure, StandaloneLeadership Leadership);
