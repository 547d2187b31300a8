using Orleans;

namespace Granary.Orleans.Tests;

public interface IToldGrain : IGranarySubscriber
{
    /// <summary>
    /// The received changes, as <c>revision key</c>. The prefix <c>now</c> means that changes may have been missed, and <c>-</c> marks a
    /// deletion.
    /// </summary>
    Task<List<string>> Notes();

    /// <summary>The number of events in each call that this activation has accepted.</summary>
    Task<List<int>> CallSizes();

    /// <summary>Rejects this many deliveries before it accepts any.</summary>
    Task Refuse(int times);
}
