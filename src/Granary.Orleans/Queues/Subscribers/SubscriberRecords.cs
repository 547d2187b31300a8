using System.Text.Json;
using Granary.Client;
using Granary.Orleans.Storage;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Subscribers;

/// <summary>The service's grain classes with implicit subscriptions, as the store records them. It is thread-safe.</summary>
/// <remarks>
/// Orleans knows only the classes of running silos. A silo stores its own before it becomes active, and a queue reads the records after
/// each entry, so it knows every class that was stored before that entry.
/// </remarks>
internal sealed class SubscriberRecords(
    IGranaryClient client, IOptions<ClusterOptions> cluster, IClusterManifestProvider manifests, StoreResets resets, IServiceProvider host)
{
    private readonly string _prefix = OrleansKeys.Subscribers(cluster.Value.ServiceId);
    private readonly Lock _gate = new();
    private volatile Dictionary<GrainType, SubscriberRecord> _stored = [];
    private volatile SubscriberClasses? _classes;
    private Task _reading = Task.CompletedTask;
    private Task? _nextRead;
    private long _revision;

    // That of the last read.
    private volatile StoreEpoch? _epoch;

    // These two change with any record.
    private long _count;
    private long _lastModRevision;

    /// <summary>The stored classes as of the last read, and those of the running silos.</summary>
    public SubscriberClasses Classes
    {
        get
        {
            var stored = _stored;
            var manifest = manifests.Current;
            return _classes is { } known && known.IsOf(stored, manifest) ? known : _classes = new SubscriberClasses(stored, manifest, host);
        }
    }

    /// <summary>Stores this silo's classes, unless their records are current.</summary>
    public async Task Register(CancellationToken cancellationToken)
    {
        await Refresh().WaitAsync(cancellationToken);
        await StoreOwn(cancellationToken);
    }

    public async Task Delete(GrainType type, CancellationToken cancellationToken)
    {
        await client.DeleteAsync(KeyOf(type), cancellationToken: cancellationToken);
        await Refresh().WaitAsync(cancellationToken);
    }

    /// <summary>Completes when <see cref="Classes"/> has all records up to a revision.</summary>
    public Task ReadThrough(long revision) =>
        _epoch?.HasEnded == false && revision <= Volatile.Read(ref _revision) ? Task.CompletedTask : Refresh();

    /// <summary>Completes after a read that has begun after this call. Concurrent callers share it.</summary>
    public Task Refresh()
    {
        lock (_gate)
        {
            return _nextRead ??= ReadAfter(_reading);
        }
    }

    private static SubscriberRecord Parse(KeyValue stored)
    {
        try
        {
            if (JsonSerializer.Deserialize<SubscriberRecord>(stored.Value.Span) is { Class: not null, Patterns: not null } record)
            {
                return record;
            }
        }
        catch (JsonException)
        {
            // Its streams are unknown, so it stands for all of them.
        }

        return new SubscriberRecord($"{stored.Key}", [SubscriberRecord.AllNamespaces]);
    }

    private string KeyOf(GrainType type) => _prefix + Uri.EscapeDataString($"{type}");

    private GrainType TypeOf(KeyValue stored) => GrainType.Create(Uri.UnescapeDataString(stored.Key.ToString()[_prefix.Length..]));

    private async Task StoreOwn(CancellationToken cancellationToken)
    {
        var removals = Removal.NamesIn(host);
        foreach (var (type, properties) in manifests.LocalGrainManifest.Grains)
        {
            var stored = _stored.GetValueOrDefault(type);
            var own = SubscriberRecord.Of(type, properties);
            var former = (stored?.Former ?? []).Union(stored?.Patterns ?? []).Except(own.Patterns);
            own = own with { Former = [.. former.Where(pattern => !removals.Contains(SubscriberRecord.NameOf(pattern)))] };
            if (!own.Patterns.SequenceEqual(stored?.Patterns ?? []) || !own.Former.SequenceEqual(stored?.Former ?? []))
            {
                await client.PutAsync(KeyOf(type), JsonSerializer.SerializeToUtf8Bytes(own), cancellationToken: cancellationToken);
            }
        }
    }

    private async Task ReadAfter(Task previous)
    {
        await previous.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        lock (_gate)
        {
            _reading = _nextRead!;
            _nextRead = null;
        }

        var epoch = resets.Epoch;
        var isReset = _epoch is not null && _epoch != epoch;
        var changes = new RangeOptions { KeysOnly = true, MinModRevision = _lastModRevision + 1 };
        var read = await epoch.Read(client, KeyRange.Prefix(_prefix), changes, CancellationToken.None);
        if (isReset || read.Count != _count || read.KeyValues.Count > 0)
        {
            read = await client.RangeAsync(KeyRange.Prefix(_prefix));
            _stored = read.KeyValues.DistinctBy(TypeOf).ToDictionary(TypeOf, Parse);
            _count = read.Count;
            _lastModRevision = read.KeyValues.Select(static one => one.ModRevision).DefaultIfEmpty().Max();
        }

        // The restored store may be older than this silo's classes.
        if (isReset)
        {
            await StoreOwn(CancellationToken.None);
        }

        Volatile.Write(ref _revision, read.Revision);
        _epoch = epoch;
    }
}

/// <summary>A grain class, and the patterns of the namespaces to which it subscribes implicitly. It is a stored format.</summary>
internal sealed record SubscriberRecord(string Class, string[] Patterns)
{
    public const string AllNamespaces = "*";

    private const string OneNamespace = "namespace:";
    private const string PatternSuffix = $".{WellKnownGrainTypeProperties.StreamBindingPatternKey}";

    /// <summary>The patterns that it has had, and that are not declared as removed. Null in a record of 0.2.0-alpha.0.1561.</summary>
    public string[]? Former { get; init; }

    /// <summary>Returns the namespace of a pattern that has only one, and any other pattern as it is.</summary>
    public static string NameOf(string pattern) =>
        pattern.StartsWith(OneNamespace, StringComparison.Ordinal) ? pattern[OneNamespace.Length..] : pattern;

    public static SubscriberRecord Of(GrainType type, GrainProperties grain)
    {
        var patterns = grain.Properties.Where(static property =>
            property.Key.StartsWith($"{WellKnownGrainTypeProperties.BindingPrefix}.", StringComparison.Ordinal)
            && property.Key.EndsWith(PatternSuffix, StringComparison.Ordinal));
        var name = grain.Properties.GetValueOrDefault(WellKnownGrainTypeProperties.FullTypeName) ?? $"{type}";
        return new SubscriberRecord(name, [.. patterns.Select(static property => property.Value).Order(StringComparer.Ordinal)]);
    }
}
