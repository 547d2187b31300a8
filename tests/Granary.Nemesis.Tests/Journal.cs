using System.Collections.Concurrent;
using System.Diagnostics;

namespace Granary.Nemesis.Tests;

/// <summary>The clock of one run, what the nemesis did, and the violations found. It is thread-safe.</summary>
internal sealed class Journal
{
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentQueue<string> _entries = new([$"times count from {DateTime.UtcNow:O}"]);
    private readonly ConcurrentQueue<string> _violations = new();
    private string _prefix = "";

    public TimeSpan Now => _clock.Elapsed;

    public IReadOnlyCollection<string> Entries => _entries;

    public IReadOnlyCollection<string> Violations => _violations;

    /// <summary>Returns a view of this journal whose lines name a store, unless it is the default store.</summary>
    public Journal About(string? store)
    {
        var view = (Journal)MemberwiseClone();
        view._prefix = store is null ? "" : $"store {store}: ";
        return view;
    }

    public void Record(string entry) => _entries.Enqueue($"{Now} {_prefix}{entry}");

    public void Report(params IEnumerable<string> violations)
    {
        foreach (var violation in violations)
        {
            _violations.Enqueue(_prefix + violation);
        }
    }
}
