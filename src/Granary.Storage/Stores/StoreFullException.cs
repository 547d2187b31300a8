namespace Granary.Storage.Stores;

/// <summary>A write failed because the disk is full. Nothing was written; it can be retried when disk space is available.</summary>
public sealed class StoreFullException(string directory, Exception inner)
    : IOException($"The disk of the store in {directory} {Cause} {inner.Message}", inner)
{
    private const string Cause = "is full; free some space.";

    /// <summary>Whether a failure that has been reported as text was this one.</summary>
    public static bool IsCauseOf(string failure) => failure.Contains(Cause, StringComparison.Ordinal);
}
