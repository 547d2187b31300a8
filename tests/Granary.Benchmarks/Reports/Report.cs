namespace Granary.Benchmarks.Reports;

/// <summary>The results of one run of a command. Tables are printed immediately, and collected for the requested files.</summary>
/// <param name="conditions">The conditions of the measurement.</param>
/// <param name="output">Receives all results in Markdown as they arrive.</param>
/// <param name="json">The file for all results; null for none.</param>
/// <param name="chart">The file for a chart of the principal results; null for none.</param>
internal sealed class Report(Conditions conditions, TextWriter output, FileInfo? json = null, FileInfo? chart = null)
{
    private readonly List<ComparisonTable> _tables = [];

    public Conditions Conditions => conditions;

    public IReadOnlyList<ComparisonTable> Tables => _tables;

    /// <summary>For output that is not a <see cref="ComparisonTable"/>.</summary>
    public TextWriter Output => output;

    /// <summary>Starts a table, and prints its heading.</summary>
    public ComparisonTable Table(string title, string other = "etcd", string ours = "Granary")
    {
        output.WriteLine();
        var table = new ComparisonTable(title, other, ours, output, Save);
        _tables.Add(table);
        return table;
    }

    /// <summary>Prints the targets of all tables in one table, with whether each is met.</summary>
    public void WriteTargets()
    {
        var targets = _tables.SelectMany(static table => table.Targets).ToList();
        if (targets.Count > 0)
        {
            output.WriteLine();
            output.WriteLine($"### Targets: {targets.Count(static target => target.IsMet)} of {targets.Count} met");
            output.WriteLine(Target.Heading);
            targets.ForEach(output.WriteLine);
        }
    }

    /// <summary>Writes the files. This also happens after each row, so an interrupted run keeps its results.</summary>
    public void Save()
    {
        if (json is not null)
        {
            File.WriteAllText(json.FullName, JsonReport.Of(this));
        }

        if (chart is not null)
        {
            File.WriteAllText(chart.FullName, new Chart(this).ToString());
        }
    }
}
