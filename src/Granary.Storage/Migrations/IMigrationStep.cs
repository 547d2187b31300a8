using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;

namespace Granary.Storage.Migrations;

/// <summary>Converts the data of one released format to the current format, in bounded memory.</summary>
public interface IMigrationStep
{
    /// <summary>The format that this step reads.</summary>
    byte Format { get; }

    /// <summary>Fills an empty store with the content of an old one, at the same applied index.</summary>
    /// <param name="source">The old store.</param>
    /// <param name="target">The new store.</param>
    /// <param name="progress">Receives the number of entries processed since its last call, and throws to cancel.</param>
    /// <exception cref="InvalidDataException">The old store is inconsistent.</exception>
    void Copy(IStoreSnapshot source, IStore target, Action<long> progress);

    /// <summary>Checks that the store that <see cref="Copy"/> filled is consistent and matches the old one.</summary>
    /// <inheritdoc cref="Copy" path="/param"/>
    /// <exception cref="InvalidDataException">The new store is inconsistent, or does not match the old one.</exception>
    void Verify(IStoreSnapshot source, IStore target, Action<long> progress);

    /// <summary>Decodes a log record that was written together with a store of this format.</summary>
    /// <exception cref="InvalidDataException">The bytes are not a record.</exception>
    LogRecord DecodeRecord(ReadOnlySpan<byte> bytes);
}
