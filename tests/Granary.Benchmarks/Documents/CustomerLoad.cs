using Granary.Benchmarks.Comparisons;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Benchmarks.Documents;

/// <summary>The workloads of <c>granary-bench marten</c>, on the grains of one product.</summary>
internal sealed class CustomerLoad(IServiceProvider silo, Type grainClass, CompareOptions options)
{
    public const int Customers = 100_000;
    public const int Scores = 1000;
    public const string SingleRepairs = "a session for each, 50 callers";
    public const string PagedRepairs = "a session for each 1,000";

    private const int Callers = 50;
    private const int PageSize = 50;
    private const int MessagesPerRound = 20_000;

    private readonly IGrainFactory _grains = silo.GetRequiredService<IGrainFactory>();
    private long _changes;

    public IReadOnlyList<Workload> Workloads =>
    [
        Calls($"find by e-mail, {Callers} callers", target: 8, Callers, Find),
        Calls("find by e-mail, one caller", target: 1, callers: 1, Find),
        Calls($"a page of {PageSize}, {Callers} callers", target: 3, Callers, ReadPage),
        Calls($"a page of {PageSize}, one caller", target: 1, callers: 1, ReadPage),
        Calls("count half of the states", target: 2, callers: 1, CountHalf),
        Calls("count all", target: 2, callers: 1, static async grain => Require(await grain.CountAll(), Customers)),
        Calls($"change both values, {Callers} callers", target: 3, Callers, Change),
        Calls("change both values, one caller", target: 1, callers: 1, Change),
        Messages("inbox: messages that change a state once", static grain => grain.Notify()),
        Messages("outbox: the same, each sent with a write", static grain => grain.Order(dueAt: null)),
        Messages("scheduled: the same, due after 100 ms", static grain => grain.Order(DateTimeOffset.UtcNow.AddMilliseconds(100))),
        BesideMessages(Calls($"a page of {PageSize}, {Callers} callers", target: 3, Callers, ReadPage)),
    ];

    public static string EmailOf(long number) => $"user{number}@example.com";

    public static Customer Create(int id) => new() { Id = id, Email = EmailOf(id), Score = id % Scores };

    public static Customer Repair(Customer customer)
    {
        customer.Orders++;
        return customer;
    }

    /// <summary>Stores each customer through its grain.</summary>
    public Task Fill(CancellationToken cancellationToken) =>
        ForEach(Customers, id => GrainOf(id).Change(EmailOf(id), id % Scores), cancellationToken);

    private static Task ForEach(int count, Func<int, Task> call, CancellationToken cancellationToken) => Parallel.ForAsync(
        1, count + 1, new ParallelOptions { MaxDegreeOfParallelism = Callers, CancellationToken = cancellationToken },
        async (id, _) => await call(id));

    private static int IdOf(string key) => int.Parse(key.AsSpan(key.IndexOf('/') + 1), provider: null) + 1;

    private static Task Find(ICustomerGrain grain) => grain.Find(EmailOf(Random.Shared.Next(1, Customers)));

    private static async Task ReadPage(ICustomerGrain grain) =>
        Require(await grain.ReadPage(Random.Shared.Next(Scores), PageSize), PageSize);

    private static async Task CountHalf(ICustomerGrain grain) => Require(await grain.CountBelow(Scores / 2), Customers / 2);

    private static void Require(long results, long expected) => ArgumentOutOfRangeException.ThrowIfNotEqual(results, expected);

    private Task Change(ICustomerGrain grain)
    {
        var number = Customers + Interlocked.Increment(ref _changes);
        return grain.Change(EmailOf(number), (int)(number % Scores));
    }

    private Workload Calls(string name, double target, int callers, Func<ICustomerGrain, Task> call) => new(name, target, async token =>
        (await new ClientLoad(options).Measure(callers, key => call(GrainOf(IdOf(key))), token)).PerSecond);

    private Workload Messages(string name, Func<ICustomerGrain, Task> send) => new(name, Target: 4, async token =>
    {
        return MessagesPerRound / (await Tally.Arrivals.Measure(MessagesPerRound, SendAll, token)).TotalSeconds;

        Task SendAll() => ForEach(MessagesPerRound, id => send(GrainOf(id)), token);
    });

    // It sends 200 a second. It comes last, because its messages would count for a later round.
    private Workload BesideMessages(Workload workload) => new($"{workload.Name}, beside messages", workload.Target, async token =>
    {
        var measuring = workload.Measure(token);
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        while (!measuring.IsCompleted && await timer.WaitForNextTickAsync(token))
        {
            await ForEach(10, _ => GrainOf(Random.Shared.Next(1, Customers)).Notify(), token);
        }

        return await measuring;
    });

    private ICustomerGrain GrainOf(int id) => _grains.GetGrain<ICustomerGrain>(id, grainClass.FullName);

    /// <param name="Target">The ratio to Marten and Wolverine that Granary aims for.</param>
    /// <param name="Measure">Runs one round, and returns its operations per second.</param>
    internal sealed record Workload(string Name, double Target, Func<CancellationToken, Task<double>> Measure);
}
