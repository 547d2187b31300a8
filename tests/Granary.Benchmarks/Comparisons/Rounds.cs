using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Comparisons;

/// <summary>The results of two subjects, usually etcd and Granary, measured alternately over several rounds.</summary>
internal sealed class Rounds<T>(IReadOnlyList<T> other, IReadOnlyList<T> ours)
{
    public IReadOnlyList<T> Other => other;

    public IReadOnlyList<T> Ours => ours;

    /// <summary>Measures etcd and Granary.</summary>
    public static Task<Rounds<T>> Run(int count, string what, Func<Product, Task<T>> measure) => Run(count, what, Product.Etcd, Product.Granary, measure);

    /// <summary>Measures the subjects alternately, and reports each result as it arrives.</summary>
    public static async Task<Rounds<T>> Run<TSubject>(int count, string what, TSubject other, TSubject ours, Func<TSubject, Task<T>> measure)
    {
        var ofOther = new List<T>();
        var ofOurs = new List<T>();
        for (var round = 0; round < count; round++)
        {
            ofOther.Add(await Measure(other));
            ofOurs.Add(await Measure(ours));
        }

        return new Rounds<T>(ofOther, ofOurs);

        async Task<T> Measure(TSubject subject)
        {
            var figures = await measure(subject);
            var text = figures is object[] parts ? string.Join("; ", parts) : $"{figures}";
            await Console.Error.WriteLineAsync($"{subject}, {what}: {text}");
            return figures;
        }
    }

    /// <summary>Adds the medians of a metric to a table.</summary>
    public void Row(ComparisonTable table, string name, string format, Better better, Func<T, double> figure, bool isPrincipal = false, double? target = null) =>
        table.Row(name, format, better, Median.Of(other, figure), Median.Of(ours, figure), isPrincipal, target);
}
