using System.Diagnostics;
using Granary.Streams.Reading;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>
/// Creates the spans of one subscription. They are children of their first commit, so they are sampled whenever the write is.
/// </summary>
/// <param name="Grain">The subscriber, or the default value for a client.</param>
internal readonly record struct DeliverySpans(GrainId Grain, StreamId Stream)
{
    private static readonly ActivitySource Source = new("Granary");

    /// <summary>Starts the span of a call to the handler. Returns null unless one of the commits is traced.</summary>
    public Activity? Start(ArraySegment<StreamItem> items, int attempt)
    {
        if (!Source.HasListeners())
        {
            return null;
        }

        StreamItem? first = null;
        List<ActivityLink> links = [];
        foreach (var item in items)
        {
            if (ActivityContext.TryParse(item.Commit!.TraceParent, null, out var commit))
            {
                first ??= item;
                links.Add(new ActivityLink(commit));
            }
        }

        if (first is null)
        {
            return null;
        }

        var parent = links[0].Context;

        // The time may come from another silo, whose clock may be ahead.
        if (attempt == 1 && first.BufferedAt > 0 && first.BufferedAt <= DateTime.UtcNow.Ticks)
        {
            var start = new DateTimeOffset(first.BufferedAt, TimeSpan.Zero);
            using var wait = Source.StartActivity("delivery wait", ActivityKind.Internal, parent, startTime: start);
            Describe(wait);
        }

        var span = Source.StartActivity("stream delivery", ActivityKind.Consumer, parent, links: links);
        Describe(span);
        return span?.SetTag("granary.revision", items[0].Revision).SetTag("granary.delivery.attempt", attempt);
    }

    // The name has the grain's type and not its key, because tracing systems index the names.
    private void Describe(Activity? span)
    {
        if (span is not null)
        {
            span.DisplayName = $"{span.OperationName} {(Grain.IsDefault ? "client" : Grain.Type.ToString())}";
            span.SetTag("granary.subscriber", Grain.IsDefault ? "client" : Grain.ToString());
            span.SetTag("granary.stream", CommitStream.Describe(Stream));
        }
    }
}
