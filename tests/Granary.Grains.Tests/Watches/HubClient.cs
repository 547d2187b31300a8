using Granary.Grains.Watches;
using Granary.Protos;

namespace Granary.Grains.Tests.Watches;

/// <summary>The client of a watch stream, with its requests and the responses that it was sent.</summary>
internal sealed class HubClient(int capacityBytes, WatchBudget budget)
{
    public WatchSendBuffer SendBuffer { get; } = new(capacityBytes, requiresLeader: false, budget);

    public List<WatchResponse> Received { get; } = [];

    public Dictionary<long, (WatchCreateRequest Request, long Start)> Created { get; } = [];

    public HashSet<long> Cancelled { get; } = [];

    public long NextId { get; set; }
}
