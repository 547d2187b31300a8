using System.Collections.Concurrent;
using Granary.Client;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Streams;

/// <summary>Warns once per grain type of a subscription to grain state. That is no error: the handler may save nothing.</summary>
internal sealed partial class StorageOverlapWarning(IOptions<ClusterOptions> cluster, ILogger<StorageOverlapWarning> logger)
{
    private readonly Bytes _storage = GranaryGrainStorage.PrefixOf(cluster.Value.ServiceId);
    private readonly ConcurrentDictionary<GrainType, bool> _reported = new();

    /// <summary>Checks a subscription, if the silo stores grain state in Granary.</summary>
    public static void Check(IServiceProvider services, GrainType subscriber, Bytes prefix) =>
        services.GetService<StorageOverlapWarning>()?.Check(subscriber, prefix);

    private void Check(GrainType subscriber, Bytes prefix)
    {
        var overlaps = _storage.Span.StartsWith(prefix.Span) || prefix.Span.StartsWith(_storage.Span);
        if (overlaps && _reported.TryAdd(subscriber, true))
        {
            LogOverlap(logger, subscriber, prefix, _storage);
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "Grain type {Type} subscribes to '{Prefix}', which overlaps the grain state under '{Storage}'. A handler that saves state there " +
        "triggers itself forever. Use another prefix, or save nothing for changes of those keys.")]
    private static partial void LogOverlap(ILogger logger, GrainType type, Bytes prefix, Bytes storage);
}
