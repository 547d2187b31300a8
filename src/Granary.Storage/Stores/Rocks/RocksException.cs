using System.Runtime.InteropServices;
using Granary.Storage.Scans;

namespace Granary.Storage.Stores.Rocks;

/// <summary>An error reported by RocksDB, with its original message.</summary>
public sealed unsafe class RocksException(string message) : Exception(message)
{
    /// <summary>
    /// Whether the disk is full. The C API reports a status only as text, which includes the system's error message. Later failures repeat the message of
    /// the first one.
    /// </summary>
    public bool IsFull => Message.Contains("No space left on device", StringComparison.Ordinal);

    /// <param name="error">The error output of a native call; null on success.</param>
    public static void ThrowIf(byte* error)
    {
        if (TextOf(error) is { } text)
        {
            throw Of(text);
        }
    }

    /// <summary>The exception for a status. RocksDB reports a read that may not use the disk as incomplete.</summary>
    internal static Exception Of(string status) =>
        ReadScope.Mode == ReadMode.CachedOnly && status.StartsWith("Result incomplete", StringComparison.Ordinal)
            ? new ColdReadException()
            : new RocksException(status);

    /// <summary>Returns the error message of a native call and frees its memory; null if there is none.</summary>
    public static string? TextOf(byte* error)
    {
        if (error is null)
        {
            return null;
        }

        var text = Marshal.PtrToStringUTF8((nint)error);
        Native.rocksdb_free(error);
        return text;
    }
}
