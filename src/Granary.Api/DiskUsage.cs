using System.Globalization;

namespace Granary.Api;

/// <summary>What takes the space of a member's disk.</summary>
/// <param name="TotalBytes">The disk's size; 0 if its file system has none.</param>
/// <param name="StoreBytes">The data of all its stores, with their history.</param>
/// <param name="LogBytes">The other files in the data directory: mostly logs, and garbage.</param>
/// <param name="RetainedLogBytes">The log that is kept for lagging members.</param>
/// <param name="FreeBytes">The free space, with the reserve.</param>
/// <param name="ReserveBytes">The free space below which writes are rejected.</param>
internal sealed record DiskUsage(long TotalBytes, long StoreBytes, long LogBytes, long RetainedLogBytes, long FreeBytes, long ReserveBytes)
{
    /// <summary>A Status call with this metadata key receives the usage under the same key in its trailers.</summary>
    public const string MetadataKey = "granary-disk";

    /// <summary>The files of other programs, temporary files, and what the file system keeps for itself.</summary>
    public long OtherBytes => Math.Max(0, TotalBytes - StoreBytes - LogBytes - RetainedLogBytes - FreeBytes);

    /// <summary>Returns null unless the text starts with the numbers of <see cref="Encode"/>. A later release may add more.</summary>
    public static DiskUsage? Decode(string? text)
    {
        var numbers = (text ?? "").Split(' ').Select(static part => long.TryParse(part, CultureInfo.InvariantCulture, out var n) ? n : -1);
        var valid = numbers.TakeWhile(static number => number >= 0).ToList();
        return valid is [var total, var store, var log, var kept, var free, var reserve, ..]
            ? new DiskUsage(total, store, log, kept, free, reserve)
            : null;
    }

    public string Encode() =>
        string.Create(CultureInfo.InvariantCulture, $"{TotalBytes} {StoreBytes} {LogBytes} {RetainedLogBytes} {FreeBytes} {ReserveBytes}");
}
