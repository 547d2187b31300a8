using Granary.Mvcc.Keys;

namespace Granary.Server.Import;

/// <param name="Keys">The keys to copy. No other key of the source is read, and no other key of the target is changed.</param>
/// <param name="Deletes">Whether to delete those of them that only the target has.</param>
/// <param name="BumpRevision">By how much the target's revision must exceed the source's before the copy; 0 to leave it.</param>
internal sealed record LiveImportOptions(KeyRange Keys, bool Deletes, ulong BumpRevision);
