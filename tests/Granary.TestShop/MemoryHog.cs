namespace Granary.TestShop;

/// <summary>Exhausts the heap, which must have a limit.</summary>
internal static class MemoryHog
{
    private static MemoryStream? _leak;

    /// <exception cref="OutOfMemoryException">Always.</exception>
    public static async Task<object> Run(string way) => way switch
    {
        "by-request" => new[] { Fill(percent: 60), Fill(percent: 60) },
        "by-leak" => await Task.Run((_leak ??= Fill(percent: 72)).ToArray),
        _ => throw new ArgumentException($"There is no way '{way}'."),
    };

    private static MemoryStream Fill(int percent) => new(new byte[GC.GetGCMemoryInfo().TotalAvailableMemoryBytes * percent / 100]);
}
