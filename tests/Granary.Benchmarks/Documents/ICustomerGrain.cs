using Granary.Benchmarks.Streams;

namespace Granary.Benchmarks.Documents;

/// <summary>What an application does with its customers, in either product. Each write is durable when its call returns.</summary>
internal interface ICustomerGrain : IGrainWithIntegerKey
{
    Task Change(string email, int score);

    /// <summary>Saves the customer together with a message to one of the tallies.</summary>
    Task Order(DateTimeOffset? dueAt);

    /// <summary>Sends a message to one of the tallies, without saving the customer.</summary>
    Task Notify();

    Task<int> Find(string email);

    /// <summary>Reads the first customers by score, from a score on, and returns their number.</summary>
    Task<int> ReadPage(int fromScore, int size);

    Task<long> CountBelow(int score);

    Task<long> CountAll();
}

[GenerateSerializer]
public sealed class Customer
{
    [Id(0)]
    public long Id { get; set; }

    [Id(1)]
    public string Email { get; set; } = "";

    [Id(2)]
    public int Score { get; set; }

    [Id(3)]
    public int Orders { get; set; }

    [Id(4)]
    public string Notes { get; set; } = new('n', 256);
}

/// <summary>Counts each of its messages once.</summary>
[GenerateSerializer]
public sealed class Tally
{
    public const int Instances = 100;

    [Id(0)]
    public long Id { get; set; }

    [Id(1)]
    public int Count { get; set; }

    internal static Arrivals Arrivals { get; } = new();
}

[GenerateSerializer]
public sealed record OrderPlaced(long Tally);
