using System.Collections.Frozen;

namespace Granary.Hosting.Logging;

/// <summary>Distinguishes a library's log categories from those of an application such as OrleansShop or Orleans.Shop.</summary>
internal static class LibraryCategories
{
    private static readonly FrozenSet<string>.AlternateLookup<ReadOnlySpan<char>> OrleansParts = FrozenSet.Create(
        StringComparer.Ordinal,
        [
            "BroadcastChannel", "Caching", "ClientObservers", "Clustering", "Configuration", "Connections", "Core", "Dashboard",
            "Diagnostics", "DurableJobs", "EventSourcing", "Grain", "GrainDirectory", "GrainReferences", "Hosting", "Internal",
            "Journaling", "LeaseProviders", "Messaging", "Metadata", "Networking", "Persistence", "Placement", "Providers", "Reminders",
            "Runtime", "Serialization", "ServiceLifecycle", "Sockets", "Statistics", "Storage", "Streaming", "Streams", "Timers",
            "Transactions",
        ]).GetAlternateLookup<ReadOnlySpan<char>>();

    /// <summary>Sets the level of a library. An application's later rule for the same name still replaces this one.</summary>
    /// <param name="others">The level of other categories that start with that name.</param>
    public static void AddLibraryFilter(this ILoggingBuilder logging, string library, LogLevel level, LogLevel others)
    {
        var rule = new LoggerFilterRule(
            providerName: null,
            library,
            level < others ? level : others,
            (_, category, logged) => logged >= (IsOf(library, category!) ? level : others));
        logging.Services.Configure<LoggerFilterOptions>(filters => filters.Rules.Add(rule));
    }

    private static bool IsOf(string library, string category)
    {
        if (category.AsSpan(library.Length) is not ['.', .. var inner])
        {
            return category == library;
        }

        var end = inner.IndexOf('.');
        var part = end < 0 ? inner : inner[..end];
        return library switch
        {
            "Orleans" => OrleansParts.Contains(part),
            "Grpc" => part is "AspNetCore" or "Net" or "Core",
            _ => true,
        };
    }
}
