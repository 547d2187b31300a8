using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>A change of one key, or a bulk deletion. Each key takes one sub-revision of its commit, in list order.</summary>
/// <param name="IsDelete">Whether the key is deleted.</param>
/// <param name="KeyValue">The new key-value. For a deletion, only <c>key</c> and <c>mod_revision</c> are set.</param>
/// <param name="PreviousModRevision">The mod revision of the version that this change supersedes, or 0 if there is none.</param>
/// <param name="Previous">The superseded version with its value; null if there is none or it was not loaded.</param>
/// <param name="Bulk">The deleted keys, if they are not listed individually. Of the other fields, only the key-value's <c>mod_revision</c> is
/// then set.</param>
public readonly record struct Effect(
    bool IsDelete, KeyValue KeyValue, long PreviousModRevision, KeyValue? Previous, BulkDeletion? Bulk = null)
{
    /// <summary>How many keys it changes.</summary>
    public int Count => Bulk?.Count ?? 1;
}
