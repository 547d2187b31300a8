namespace Granary.Mvcc.Evaluation;

/// <summary>A request deletes too much for a batch in which other writes wait. It must be evaluated separately.</summary>
public sealed class BulkDeletionException() : Exception("The deletion exceeds the size limit of its batch.");
