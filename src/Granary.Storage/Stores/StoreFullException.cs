namespace Granary.Storage.Stores;

/// <summary>A write failed because the disk is full. Nothing was written; it can be retried when disk space is available.</summary>
public sealed class StoreFullException(string directory, Exception inner)
    : IOException($"The disk of the store in {directory} is full; free some space. {inner.Message}", inner)
{
    /// <summary>Whether a failure is this exception, or wraps it.</summary>
    public static bool IsCauseOf(Exception? failure) =>
        failure is StoreFullException || (failure is not null && IsCauseOf(failure.InnerException));
}
