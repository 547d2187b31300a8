using System.Diagnostics;
using System.Globalization;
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

    /// <summary>Whether the current request is sampled and still in progress. Work that several requests share can outlive the one that started it.</summary>
    public static bool IsSampled => Activity.Current is { Recorded: true, IsStopped: false };

    /// <summary>Starts the span of a grain call, or returns null if the current request is not sampled.</summary>
    public static Activity? StartCall(string name) => IsSampled ? Propagate(Source.StartActivity(name, ActivityKind.Client)) : null;

    /// <summary>Starts the span of a wait within the current request, or returns null if that is not sampled.</summary>
    public static Activity? StartWait(string name) => IsSampled ? Propagate(Source.StartActivity(name)) : null;

    /// <summary>Makes a span, if it is sampled, the parent of the work that grains do for the calling async method.</summary>
    public static Activity? Propagate(Activity? span)
    {
        if (span is { Recorded: true })
        {
            RequestContext.Set(Key, span.Id!);
        }

        return span;
    }

    /// <summary>Tags a span with a lease ID, in hexadecimal as etcdctl prints it. The ID 0 means no lease.</summary>
    public static Activity SetLease(this Activity span, long id) => span.SetTag("granary.lease", id == 0 ? null : id.ToString("x16", CultureInfo.InvariantCulture));

    /// <summary>
    /// Starts the root span of background work, or returns null if it is not sampled. The grain calls of that work become its children.
    /// </summary>
    public static Activity? StartRoot(string name)
    {
        Activity.Current = null;
        return Propagate(Source.StartActivity(name));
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
