using Microsoft.Extensions.Options;

namespace Granary.Orleans.Server.Silos;

/// <summary>Hides the thirty entries that Orleans logs when it starts the agents of the default queues.</summary>
/// <remarks>Any rule of the application for those categories wins, and so does another default level than the usual one.</remarks>
internal sealed class QuietQueueAgents : IPostConfigureOptions<LoggerFilterOptions>
{
    private static readonly string[] Categories =
    [
        $"Orleans.Streams.{GranaryQueueStreams.ProviderName}",
        $"Orleans.Streams.PersistentStreamPullingManager.{GranaryQueueStreams.ProviderName}",
    ];

    public void PostConfigure(string? name, LoggerFilterOptions options)
    {
        var rules = options.Rules.Where(static rule => rule.ProviderName is null).ToList();
        var general = rules.FindLast(static rule => rule.CategoryName is null);
        if ((general?.LogLevel ?? options.MinLevel) != LogLevel.Information || general?.Filter is not null)
        {
            return;
        }

        foreach (var category in Categories.Where(category => !rules.Exists(rule => MayApply(rule, category))))
        {
            options.Rules.Add(new LoggerFilterRule(providerName: null, category, LogLevel.Warning, filter: null));
        }
    }

    private static bool MayApply(LoggerFilterRule rule, string category) =>
        rule.CategoryName is { } prefix && category.StartsWith(prefix.Split('*')[0], StringComparison.OrdinalIgnoreCase);
}
