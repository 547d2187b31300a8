using Google.Protobuf;
using Granary.Platform;
using Granary.Protos.Admin;
using Granary.Streams.Subscribers;
using Orleans.Runtime;

namespace Granary.Streams.Delivery;

/// <summary>Presents a silo's subscriptions to operators: as metrics, and as a list.</summary>
/// <param name="revision">The store's revision before the states were read.</param>
internal sealed class SubscriptionReport(List<SubscriptionState> states, long revision, RevisionTimes ages)
{
    /// <summary>The bytes by which operators name a grain.</summary>
    public static ByteString NameOf(GrainId grain) => ByteString.CopyFrom([.. grain.Type.AsSpan(), (byte)'/', .. grain.Key.AsSpan()]);

    public IEnumerable<GrainTypeLag> ByGrainType()
    {
        foreach (var type in states.GroupBy(static state => state.Subscription.Grain.Type))
        {
            var oldest = type.Min(static state => state.Pending);
            var failing = type.Count(static one => one.Failure is not null);
            yield return new GrainTypeLag(type.Key, failing, LagOf(oldest), ages.MinAgeOf(oldest));
        }
    }

    /// <summary>Keeps the subscriptions that are failing, or that lag by more than some time.</summary>
    public SubscriptionReport OnlyUnhealthy(TimeSpan lag) =>
        new(states.FindAll(state => state.Failure is not null || ages.MinAgeOf(state.Pending) > lag), revision, ages);

    /// <summary>Describes some of the subscriptions that fail.</summary>
    public IEnumerable<string> DescribeFailures(int limit) => states.Where(static state => state.Failure is not null)
        .DistinctBy(static state => state.Subscription)
        .Take(limit)
        .Select(static state => $"{state.Subscription.Grain} fails at revision {state.Pending}: {state.Failure!.LastError}");

    /// <summary>Returns the failing subscriptions, and then the others by lag. The caller has resolved the request's limit.</summary>
    public SubscriptionListResponse List(SubscriptionListRequest request, string member)
    {
        // The partitions of an implicit subscription have equal subscriptions, of which the one that lags most is kept.
        var listed = states
            .Where(state => NameOf(state.Subscription.Grain).Span.StartsWith(request.SubscriberPrefix.Span))
            .OrderBy(state => (state.Failure is null, -LagOf(state.Pending), state.Subscription.Grain))
            .DistinctBy(static state => state.Subscription)
            .Take(request.Limit + 1)
            .ToList();
        return new SubscriptionListResponse
        {
            Subscriptions = { listed.Take(request.Limit).Select(state => StatusOf(state, member)) },
            More = listed.Count > request.Limit,
        };
    }

    private long LagOf(long pending) => Math.Max(0, revision + 1 - pending);

    private SubscriptionStatus StatusOf(SubscriptionState state, string member) => new()
    {
        Subscriber = NameOf(state.Subscription.Grain),
        Id = state.Subscription.Id == Guid.Empty ? "" : state.Subscription.Id.ToString("N"),
        Implicit = state.Subscription.Epoch == 0,
        Key = ByteString.CopyFrom(state.Subscription.Stream.Key.Span),
        IsPrefix = CommitStream.IsOfPrefix(state.Subscription.Stream),
        Revision = state.Pending,
        LagRevisions = LagOf(state.Pending),
        LagSeconds = ages.MinAgeOf(state.Pending).TotalSeconds,
        Failures = state.Failure?.Count ?? 0,
        LastError = state.IsOrphaned ? "No running member has this grain type." : state.Failure?.LastError ?? "",
        Member = state.IsOrphaned ? "" : member,
        Unresponsive = state.Failure is { IsTimeout: true },
    };
}
