using System.Diagnostics;
using Granary.Client.Connections;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>The spans of OpenTelemetry's conventions for messaging, which lead from a producer to each handler.</summary>
internal static class QueueSpans
{
    // A cycle of handlers would make one endless trace. From this depth on, a handler starts a new trace, which links to its producer.
    private const int MaxDepthOfTrace = 16;

    // The client's own, so that an application needs no further source.
    private static readonly ActivitySource Source = Telemetry.Source;

    public static bool HasListeners => Source.HasListeners();

    public static Activity? StartSend(string provider, StreamId stream, int count) =>
        Start("send", ActivityKind.Producer, provider, stream, count, parent: default, links: null);

    /// <summary>Records the current span in a message, with its baggage.</summary>
    public static StoredMessage WithTrace(StoredMessage message) => Activity.Current is { IdFormat: ActivityIdFormat.W3C } span
        ? message with { TraceParent = span.Id, TraceState = span.TraceStateString, Baggage = BaggageOf(span) }
        : message;

    public static Activity? StartProcess(string provider, StreamId stream, StoredMessage message, Guid subscription)
    {
        if (!HasListeners && message.Baggage is null)
        {
            return null;
        }

        var isTraced = ActivityContext.TryParse(message.TraceParent, message.TraceState, isRemote: true, out var producer);
        var parent = (message.Depth + 1) % MaxDepthOfTrace == 0 ? default : producer;
        Activity.Current = null;
        var span = Start("process", ActivityKind.Consumer, provider, stream, message.Count, parent, isTraced ? [new(producer)] : null);
        span?.SetTag("messaging.destination.subscription.name", subscription.ToString());
        if (message.Baggage is { } baggage)
        {
            // Baggage needs an activity, also where none is sampled.
            span ??= new Activity("process").SetParentId(message.TraceParent!).Start();
            for (var i = baggage.Length - 2; i >= 0; i -= 2)
            {
                span.AddBaggage(baggage[i]!, baggage[i + 1]);
            }
        }

        // Orleans' own filter continues the trace that the request context names.
        DistributedContextPropagator.Current.Inject(span, carrier: null, static (_, field, value) => RequestContext.Set(field, value));
        return span;
    }

    public static void Fail(Activity? span, Exception exception) =>
        span?.SetStatus(ActivityStatusCode.Error, exception.Message).SetTag("error.type", exception.GetType().FullName);

    private static string?[]? BaggageOf(Activity span) =>
        span.Baggage.Any() ? [.. span.Baggage.SelectMany(static item => (string?[])[item.Key, item.Value])] : null;

    // A stream's key may be personal data, and has too many values for a span's name.
    private static Activity? Start(
        string operation, ActivityKind kind, string provider, StreamId stream, int count, ActivityContext parent, ActivityLink[]? links)
    {
        var destination = stream.GetNamespace() is { Length: > 0 } name ? name : provider;
        var tags = new ActivityTagsCollection
        {
            ["messaging.system"] = "granary",
            ["messaging.operation.name"] = operation,
            ["messaging.operation.type"] = operation,
            ["messaging.destination.name"] = destination,
            ["messaging.batch.message_count"] = count > 1 ? count : null,
        };
        return Source.StartActivity($"{operation} {destination}", kind, parent, tags, links);
    }
}
