namespace Granary.Upgrade.Fixtures;

/// <summary>Writes files without their runs of zeros. Log segments are preallocated, and would otherwise cost 64 MiB of writes each.</summary>
public static class SparseFile
{
    private const int BlockBytes = 64 << 10;

    /// <summary>Creates the file and its directory.</summary>
    public static void Write(string path, Stream content)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        using var file = File.OpenHandle(path, FileMode.CreateNew, FileAccess.Write);
        var block = new byte[BlockBytes];
        long offset = 0;
        while (content.ReadAtLeast(block, block.Length, throwOnEndOfStream: false) is > 0 and var length)
        {
            if (block.AsSpan(0, length).ContainsAnyExcept((byte)0))
            {
                RandomAccess.Write(file, block.AsSpan(0, length), offset);
            }

            offset += length;
        }

        RandomAccess.SetLength(file, offset);
    }
}
