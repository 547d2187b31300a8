using System.Buffers;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>Iterates over key-values in key order. Moving is cheap; only <see cref="Read"/> and <see cref="WriteTo"/> copy.</summary>
public interface IKeyValueCursor : IDisposable
{
    /// <summary>
    /// Advances to the next key-value. Stored entries that are not visible in this state also take time, so <paramref name="budget"/>
    /// limits the entries of any kind that may be scanned, and is reduced by the number scanned.
    /// </summary>
    CursorMove MoveNext(ref int budget);

    /// <summary>The current key, valid until the next move.</summary>
    ReadOnlySpan<byte> Key { get; }

    /// <summary>The current key-value's lease; 0 if it has none.</summary>
    long Lease { get; }

    /// <summary>The current key-value's mod revision.</summary>
    long ModRevision => Read(withValue: false).ModRevision;

    /// <summary>The current key-value, with or without its value. The caller must not modify it.</summary>
    KeyValue Read(bool withValue);

    /// <summary>Encodes the current key-value as a field of a range response (<see cref="KvsField"/>), and returns the bytes written.</summary>
    int WriteTo(IBufferWriter<byte> target, bool withValue) => KvsField.Write(target, Read(withValue));
}
