using System.Runtime.InteropServices;

namespace Granary.Platform;

/// <summary>What decides which build of a native library this process can use.</summary>
public static class SystemLibraries
{
    /// <summary>Whether the C library is musl. Alpine's own build of .NET may name the distribution instead.</summary>
    public static bool IsMusl =>
        RuntimeInformation.RuntimeIdentifier.Contains("musl", StringComparison.Ordinal)
        || RuntimeInformation.RuntimeIdentifier.StartsWith("alpine", StringComparison.Ordinal);

    /// <summary>Makes the libraries that are loaded later use the C++ library of the .NET runtime, if this process has one.</summary>
    /// <remarks>
    /// The runtime loads it privately. A library with a copy of its own would still share the IDs of locale facets with it, but not the
    /// facets. Its streams would then fail to format numbers.
    /// </remarks>
    public static unsafe void ShareCppLibrary()
    {
        const int Lazy = 0x1, NoLoad = 0x4, Global = 0x100;
        if (OperatingSystem.IsLinux())
        {
            // By its symbol, because the library that has it depends on the version of the C library.
            var open = (delegate* unmanaged<byte*, int, nint>)NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "dlopen");
            fixed (byte* name = "libstdc++.so.6"u8)
            {
                open(name, Lazy | NoLoad | Global);
            }
        }
    }
}
