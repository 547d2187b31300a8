namespace Granary.Backup.Targets;

/// <summary>
/// Stores named objects, each of which appears whole or not at all. A name is a relative path with slashes. The methods block, and are thread-safe. They
/// report a failure as an <see cref="IOException"/> or an <see cref="UnauthorizedAccessException"/>.
/// </summary>
public interface IBackupTarget : IDisposable
{
    /// <summary>Lists the objects below a folder, in any order.</summary>
    /// <param name="folder">Empty, or a path that ends with a slash.</param>
    /// <param name="after">Only names that sort after this one are listed.</param>
    /// <param name="cancellationToken">A token that cancels the listing.</param>
    IEnumerable<(string Name, long Bytes)> List(string folder, string after, CancellationToken cancellationToken);

    /// <exception cref="FileNotFoundException">There is no such object.</exception>
    Stream Read(string name, CancellationToken cancellationToken);

    /// <summary>Creates or replaces an object. It is durable when this returns.</summary>
    /// <param name="name">The object's name.</param>
    /// <param name="expectedBytes">Its approximate size.</param>
    /// <param name="produce">Passes the content, in chunks, to its argument.</param>
    /// <param name="cancellationToken">A token that cancels the upload.</param>
    void Write(string name, long expectedBytes, Action<Action<ReadOnlyMemory<byte>>> produce, CancellationToken cancellationToken);

    /// <summary>Deletes objects, if they exist.</summary>
    void Delete(IEnumerable<string> names, CancellationToken cancellationToken);

    /// <summary>Frees the space of uploads below a folder that were started before a time and never finished.</summary>
    void RemoveUnfinished(string folder, DateTimeOffset before, CancellationToken cancellationToken);
}
