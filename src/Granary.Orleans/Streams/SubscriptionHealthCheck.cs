using Granary.Client;
using Granary.Streams;
using Granary.Streams.Delivery;
using Granary.Streams.Registry;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Runtime;

namespace Granary.Orleans.Streams;

/// <summary>Reports the subscriptions to keys that miss changes or hold back erasure. The silo still serves, so it is degraded.</summary>
/// <remarks>It reads through the client, because the replica of an agent may have been closed.</remarks>
internal sealed class SubscriptionHealthCheck(IGranaryClient client, ClientStreamStore store, IServiceProvider services) : IHealthCheck
{
    public const string Name = "granary-subscriptions";

    private const int MaxExamples = 5;

    // An application may use all its checks for liveness, so an outage of the store must not delay the response.
    private static readonly TimeSpan MaxWait = TimeSpan.FromMilliseconds(500);

    private readonly PartitionOwnership _ownership = ActivatorUtilities.CreateInstance<PartitionOwnership>(services, store);
    private volatile Task<HealthCheckResult> _latest = Task.FromResult(HealthCheckResult.Healthy());
    private volatile Task _checking = Task.CompletedTask;

    /// <summary>This silo's latest agent; null until it delivers.</summary>
    public DeliveryAgent? Agent { get; set; }

    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        if (Agent is { } agent && _checking.IsCompleted)
        {
            _checking = Refresh(agent);
        }

        await _checking.WaitAsync(MaxWait, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return await _latest;
    }

    private static IEnumerable<string> FindLost(DroppedChanges dropped)
    {
        foreach (var key in dropped.InvalidKeys.Keys)
        {
            yield return $"The key {key.ToStringUtf8()} is not a valid subscription. Delete it, and subscribe its grain again.";
        }

        foreach (var (grain, stream) in dropped.Ended.Keys)
        {
            yield return $"The subscription of {grain} to the {CommitStream.Describe(stream)} was deleted. Subscribe it again, or if it " +
                "has unsubscribed, restart this silo.";
        }
    }

    private static PartitionId PartitionOf(string source)
    {
        var names = Array.ConvertAll(source.Split('/'), Uri.UnescapeDataString);
        return new PartitionId(GrainType.Create(names[0]), names.ElementAtOrDefault(1) ?? "", Index: 0);
    }

    private async Task Refresh(DeliveryAgent agent)
    {
        List<string> faults;
        try
        {
            faults = await FindFaults(agent, CancellationToken.None);
        }
        catch (GranaryException exception)
        {
            faults = [exception.Message];
        }

        _latest = Task.FromResult(faults.Count == 0 ? HealthCheckResult.Healthy() : HealthCheckResult.Degraded(string.Join('\n', faults)));
    }

    private async Task<List<string>> FindFaults(DeliveryAgent agent, CancellationToken cancellationToken)
    {
        // The other service's checkpoints would look abandoned.
        if (await FindOtherService(cancellationToken) is { } shared)
        {
            return [shared];
        }

        return
        [
            .. await FindAbandoned(cancellationToken),
            .. await FindUnfitKeys(agent.Dropped, cancellationToken),
            .. FindLost(agent.Dropped).Take(MaxExamples),
            .. agent.Report().DescribeFailures(MaxExamples),
        ];
    }

    private async Task<string?> FindOtherService(CancellationToken cancellationToken)
    {
        var key = store.Keys.Service;
        if (await client.GetAsync(key, cancellationToken) is not { } claim || claim.Value.ToString() == store.ServiceId)
        {
            return null;
        }

        return $"The service '{claim.Value}' has claimed the keys of this one's subscriptions, so grain types with one name share their " +
            $"checkpoints. If it still runs, give it another store. Otherwise delete the key {key}.";
    }

    private async Task<List<string>> FindAbandoned(CancellationToken cancellationToken)
    {
        List<string> faults = [];
        var keys = store.Keys;
        var checkpoints = (await NamesUnder(keys.Checkpoints, cancellationToken))
            .Where(static name => !PredecessorSubscription.HasKey(name));
        foreach (var source in checkpoints.Select(static name => name[..Math.Max(0, name.LastIndexOf('/'))]).Distinct())
        {
            if (source.Length > 0 && !_ownership.HasOwner(PartitionOf(source)))
            {
                faults.Add(
                    $"No silo has the subscriber {Uri.UnescapeDataString(source)}, and compaction waits for it, so deleted values are " +
                    $"not erased. Deploy its class, or delete the keys under {keys.Checkpoints}{source}/.");
            }
        }

        foreach (var source in (await NamesUnder(keys.ImplicitStarts, cancellationToken)).Where(PredecessorSubscription.HasKey))
        {
            var earlier = PartitionOf(source);
            var successors = PredecessorSubscription.SuccessorsOf(earlier.Namespace);
            if (!successors.Any(name => _ownership.HasOwner(earlier with { Namespace = name })))
            {
                faults.Add(
                    $"No grain class continues the [ImplicitGranarySubscription] of {earlier.Type}. Give the class its old name and " +
                    $"[ImplicitStreamSubscription], or delete the key {keys.ImplicitStarts}{source}.");
            }
        }

        return faults;
    }

    private async Task<List<string>> FindUnfitKeys(DroppedChanges dropped, CancellationToken cancellationToken)
    {
        List<string> faults = [];
        foreach (var (stream, type) in dropped.UnfitStreams)
        {
            var keys = CommitStream.KeysOf(stream);
            if ((await client.RangeAsync(KeyRange.Of(keys.Start, keys.End), RangeOptions.FirstKey, cancellationToken)).KeyValues is [])
            {
                dropped.UnfitStreams.TryRemove(stream, out _);
                continue;
            }

            faults.Add($"The {CommitStream.Describe(stream)} names no grain of type {type}, so its changes are dropped. Rename it.");
        }

        return faults;
    }

    private async Task<IEnumerable<string>> NamesUnder(string prefix, CancellationToken cancellationToken)
    {
        var read = await client.RangeAsync(KeyRange.Prefix(prefix), new RangeOptions { KeysOnly = true }, cancellationToken);
        return read.KeyValues.Select(one => one.Key.ToString()[prefix.Length..]);
    }
}
