using Orleans.Streams;

namespace Granary.TestBank.Payments;

internal interface IBookGrain : IGrainWithStringKey
{
    /// <summary>Returns the items that have taken effect, in order.</summary>
    Task<string> Entries();
}

/// <summary>The base of the handlers. Each item adds an entry, so a lost, repeated or reordered item is visible.</summary>
internal abstract class BookGrain : Grain<Book>, IBookGrain
{
    protected IStreamProvider Queues => this.GetStreamProvider(GranaryQueueStreams.ProviderName);

    public Task<string> Entries() => Task.FromResult(string.Join(' ', State.Entries));
}

[GenerateSerializer]
internal sealed class Book
{
    [Id(0)]
    public List<string> Entries { get; set; } = [];
}
