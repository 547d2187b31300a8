using System.Diagnostics;
using Marten;

namespace Granary.Benchmarks.Documents;

/// <summary>Loads, changes and saves the first customers, and returns how many it did a second. It checks no version.</summary>
internal sealed class MartenRepairs(IDocumentStore store, int customers)
{
    private const int PageSize = 1000;

    private static readonly ParallelOptions Callers = new() { MaxDegreeOfParallelism = 50 };

    private readonly int _count = Math.Min(customers, 50_000);

    public Task<double> OneByOne() => Time(() => Parallel.ForAsync(1L, _count + 1L, Callers, async (id, token) =>
    {
        await using var session = store.LightweightSession();
        session.Store(CustomerLoad.Repair((await session.LoadAsync<Customer>(id, token))!));
        await session.SaveChangesAsync(token);
    }));

    public Task<double> InPages() => Time(async () =>
    {
        for (long after = 0; after < _count; after += PageSize)
        {
            await using var session = store.LightweightSession();
            var page = await session.Query<Customer>().Where(one => one.Id > after).OrderBy(one => one.Id).Take(PageSize).ToListAsync();
            session.Store(page.Select(CustomerLoad.Repair).ToArray());
            await session.SaveChangesAsync();
        }
    });

    private async Task<double> Time(Func<Task> loop)
    {
        var start = Stopwatch.GetTimestamp();
        await loop();
        return _count / Stopwatch.GetElapsedTime(start).TotalSeconds;
    }
}
