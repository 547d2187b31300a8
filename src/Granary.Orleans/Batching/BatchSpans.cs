using System.Diagnostics;
using Granary.Client.Connections;

namespace Granary.Orleans.Batching;

/// <summary>Leads from the trace of each request to the call of its batch, which can be in only one trace.</summary>
internal static class BatchSpans
{
    // The client's own, so that an application needs no further source.
    private static readonly ActivitySource Source = Telemetry.Source;

    /// <summary>Starts the batch's span in the first sampled trace, and gives each other one a span that links to it.</summary>
    public static Activity? Start(IEnumerable<Activity?> callers)
    {
        if (!Source.HasListeners())
        {
            return null;
        }

        var traces = callers.OfType<Activity>().OrderByDescending(static caller => caller.Recorded).ToList();
        var batch = Source.StartActivity("batch", ActivityKind.Internal, traces.FirstOrDefault()?.Context ?? default);
        foreach (var caller in traces.Skip(1).Where(caller => caller.Recorded && batch is not null))
        {
            Source.StartActivity("in batch", ActivityKind.Internal, caller.Context, links: [new ActivityLink(batch!.Context)])?.Dispose();
        }

        return batch;
    }
}
