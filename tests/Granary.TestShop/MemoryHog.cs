namespace Granary.TestShop;

/// <summary>Exhausts the heap, which must have a limit.</summary>
internal static class MemoryHog
{
    private static MemoryStream? _leak;

    /// <exception cref="OutOfMemoryException">Always.</exception>
    public static async Task<object> Run(string way) => way switch
    {
        "in-application" => new[] { Fill(percent: 60), Fill(percent: 60) },

        // These fail on a stack that has only frames of the runtime, as the server's timers and sockets have.
        "in-library" => await Task.Run(Fill(percent: 60).ToArray),
        "by-leak" => await Task.Run((_leak ??= Fill(percent: 72)).ToArray),
        _ => throw new ArgumentException($"There is no way '{way}'."),
    };

    private static MemoryStream Fill(int percent) => new(new byte[GC.GetGCMemoryInfo().TotalAvailableMemoryBytes * percent / 100]);
}
