using System.Diagnostics;
using Orleans.Runtime;

namespace Granary.Grains.Tracing;

/// <summary>
/// Carries the trace of a request into the grain that serves it. It acts only when the request is sampled: Orleans' own
/// propagation adds filters to every call, and these cost a local call more than the call itself.
/// </summary>
public static class GrainTrace
{
    public const string SourceName = "Granary";

    private const string Key = "traceparent";

    public static readonly ActivitySource Source = new(SourceName);

    /// <summary>Starts the span of a grain call, or returns null if the current request is not sampled.</summary>
    public static Activity? StartCall(string name)
    {
        if (Activity.Current is not { Recorded: true } || Source.StartActivity(name, ActivityKind.Client) is not { } span)
        {
            return null;
        }

        RequestContext.Set(Key, span.Id!);
        return span;
    }

    /// <summary>
    /// Starts the root span of background work, or returns null if it is not sampled. The grain calls of that work become its children.
    /// </summary>
    public static Activity? StartRoot(string name)
    {
        Activity.Current = null;
        var span = Source.StartActivity(name);
        if (span is { Recorded: true })
        {
            RequestContext.Set(Key, span.Id!);
        }

        return span;
    }

    /// <summary>Clears the request context except for the trace, for work that no longer belongs to the current request.</summary>
    public static void LeaveRequest()
    {
        var trace = RequestContext.Get(Key);
        RequestContext.Clear();
        if (trace is not null)
        {
            RequestContext.Set(Key, trace);
        }
    }

    /// <summary>Inside a grain: the span of the call that is being served, or nothing when it is not sampled.</summary>
    public static ActivityContext Caller() =>
        RequestContext.Get(Key) is string id && ActivityContext.TryParse(id, null, out var context) ? context : default;

    /// <summary>Starts a child span of <paramref name="caller"/>, or returns null if that is not sampled.</summary>
    public static Activity? StartWork(string name, ActivityContext caller) =>
        caller == default ? null : Source.StartActivity(name, ActivityKind.Internal, caller);
}
