using System.Diagnostics;

namespace Granary.Server.Stores;

/// <summary>Prints the status of several subjects to standard error: only changes, and few enough for a log.</summary>
internal sealed class StatusLines
{
    private static readonly TimeSpan MinInterval = TimeSpan.FromSeconds(2);

    private readonly Dictionary<string, (string Text, long Time)> _shown = [];

    public void Show(string subject, string text)
    {
        if (!_shown.TryGetValue(subject, out var last) || (last.Text != text && Stopwatch.GetElapsedTime(last.Time) >= MinInterval))
        {
            _shown[subject] = (text, Stopwatch.GetTimestamp());
            Console.Error.WriteLine($"granary: {subject}: {text}");
        }
    }
}
