using System.Text;
using Granary.Client;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Models;

/// <summary>Looks whether the store has data that a difference affects. A state takes one read, however many there are.</summary>
internal sealed class AffectedData(IGranaryClient client, StoredStates states, IOptions<ClusterOptions> cluster, IServiceProvider services)
{
    private static readonly RangeOptions First = new() { Limit = 1, KeysOnly = true, OmitsCount = true };

    private readonly string _service = OrleansKeys.Of(cluster.Value.ServiceId);
    private readonly Dictionary<string, bool> _found = [];

    /// <summary>Returns the differences for which there is data.</summary>
    public ValueTask<List<Difference>> Filter(List<Difference> differences, CancellationToken cancellationToken) =>
        differences.ToAsyncEnumerable().Where(Exists).ToListAsync(cancellationToken);

    private async ValueTask<bool> Exists(Difference difference, CancellationToken cancellationToken)
    {
        // The old store of a move may have the states.
        if (difference.IsCertain || (difference.States is not [] && services.GetService<IMoveStatus>() is not null))
        {
            return true;
        }

        // The arguments of a generic grain follow its type.
        var type = difference.Old.GrainType;
        var end = type.Contains('`', StringComparison.Ordinal) ? '[' : '/';
        foreach (var state in difference.States)
        {
            var folder = states.FolderOf(state.Storage, state.Name, GrainType.Create(type))[..^1] + end;
            if (await Once(folder, () => HasKey(folder, cancellationToken)))
            {
                return true;
            }
        }

        if (difference.Item is { } item)
        {
            return await Once(item, () => HasItem(Encoding.UTF8.GetBytes(item), cancellationToken));
        }

        var grains = Uri.EscapeDataString(type + end);
        return difference is { IsOfClass: true, Old.HasReminders: true } && await Enumerate("reminders/", cancellationToken)
            .AnyAsync(one => $"{one.Key}"[_service.Length..].Split('/')[2].StartsWith(grains, StringComparison.Ordinal), cancellationToken);
    }

    private async Task<bool> Once(string subject, Func<Task<bool>> look) =>
        _found.TryGetValue(subject, out var isFound) ? isFound : _found[subject] = await look();

    private async Task<bool> HasKey(string prefix, CancellationToken cancellationToken) =>
        (await client.RangeAsync(KeyRange.Prefix(prefix), First, cancellationToken)).KeyValues is [_];

    private IAsyncEnumerable<KeyValue> Enumerate(string folder, CancellationToken cancellationToken) =>
        client.EnumerateAsync(KeyRange.Prefix(_service + folder), pageSize: 100, cancellationToken: cancellationToken);

    // Orleans writes the name of an item's type as text. A scheduled item moves to a queue, and from there to the dead letters.
    private Task<bool> HasItem(byte[] name, CancellationToken cancellationToken) =>
        Enumerate("due/items/", cancellationToken).Concat(Enumerate("queues/", cancellationToken))
            .AnyAsync(one => one.Value.Span.IndexOf(name) >= 0, cancellationToken).AsTask();
}
