namespace Granary.Storage.Replicas.Versions;

/// <summary>The location of a superseded version.</summary>
/// <param name="ModRevision">The revision at which it was put.</param>
/// <param name="Sub">The sub-revision.</param>
/// <param name="End">The revision of the event that superseded it. That event stores the version, unless history
/// does.</param>
/// <param name="EndSub">The sub-revision of that event.</param>
internal readonly record struct PastVersion(long ModRevision, int Sub, long End, int EndSub);
