using System.Runtime.InteropServices;
using Granary.Files;

namespace Granary.Server.Native;

/// <summary>Replaces RocksDB's CRC-32C, which the packaged library computes in software, for every blob that it writes or reads.</summary>
/// <remarks>
/// The native server exports the function under RocksDB's name, and the dynamic linker prefers a program's symbol to a library's. On the
/// .NET runtime and on Arm, RocksDB uses its own function, with the same results.
/// </remarks>
internal static unsafe class RocksChecksum
{
    /// <summary>The symbol of <c>uint32_t rocksdb::crc32c::Extend(uint32_t, const char*, size_t)</c>.</summary>
    public const string Symbol = "_ZN7rocksdb6crc32c6ExtendEjPKcm";

    /// <summary>The address of the exported function.</summary>
    public static nint Address => (nint)(delegate* unmanaged<uint, byte*, nuint, uint>)&Extend;

    [UnmanagedCallersOnly(EntryPoint = Symbol)]
    private static uint Extend(uint checksum, byte* data, nuint length)
    {
        for (nuint offset = 0; offset < length; offset += int.MaxValue)
        {
            var chunk = new ReadOnlySpan<byte>(data + offset, (int)Math.Min(length - offset, int.MaxValue));
            checksum = Crc32C.Continue(checksum, chunk);
        }

        return checksum;
    }
}
