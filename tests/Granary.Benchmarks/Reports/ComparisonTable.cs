namespace Granary.Benchmarks.Reports;

/// <summary>A table of two subjects' results and their ratios. Each row is printed in Markdown as it is added.</summary>
internal sealed class ComparisonTable
{
    private readonly TextWriter _output;
    private readonly Action _changed;
    private readonly List<TableRow> _rows = [];

    /// <param name="title">What was measured.</param>
    /// <param name="other">The name of the baseline.</param>
    /// <param name="ours">The name of our subject.</param>
    /// <param name="output">The writer that the table is printed to.</param>
    /// <param name="changed">Called after each row.</param>
    public ComparisonTable(string title, string other, string ours, TextWriter output, Action changed)
    {
        (Title, Other, Ours) = (title, other, ours);
        (_output, _changed) = (output, changed);
        _output.WriteLine($"### {title}");
        _output.WriteLine($"| | {other} | {ours} | {ours}/{other} |");
        _output.WriteLine("|---|---:|---:|---:|");
    }

    public string Title { get; }

    public string Other { get; }

    public string Ours { get; }

    public IReadOnlyList<TableRow> Rows => _rows;

    /// <summary>The targets for the table's results.</summary>
    public List<Target> Targets { get; } = [];

    /// <summary>Adds a result with its ratio, and with a bound for that ratio if it has a <paramref name="target"/>.</summary>
    public void Row(string name, string format, Better better, double other, double ours, bool isPrincipal = false, double? target = null)
    {
        if (target is { } bound)
        {
            Targets.Add(new Target(Title, name, better, bound, ours / other));
        }

        Row(name, format, better, other, ours, other == 0 ? null : ours / other, isPrincipal);
    }

    /// <summary>Adds a result whose ratio is the median of several ratios, not the ratio of the two values.</summary>
    public void Row(string name, string format, Better better, double other, double ours, double? ratio, bool isPrincipal)
    {
        var row = new TableRow(name, format, better, other, ours, ratio, isPrincipal);
        _rows.Add(row);
        _output.WriteLine($"| {name} | {row.OtherText} | {row.OursText} | {row.RatioText} |");
        _changed();
    }
}
