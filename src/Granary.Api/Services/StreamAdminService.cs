using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Routing;
using Granary.Grains.Subscriptions;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Protos.Admin;
using Granary.Storage.Replicas;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>Granary's own service for the durable subscriptions of grains.</summary>
internal sealed class StreamAdminService(DeliveringSilos silos, Replica replica, Keyspace keyspace, Callers callers, LocalMember member)
{
    public const int DefaultLimit = 100;
    public const int MaxLimit = 1000;

    public async Task<SubscriptionListResponse> SubscriptionList(SubscriptionListRequest request, CallContext call)
    {
        callers.Admin(call);
        if (request.Limit is < 0 or > MaxLimit)
        {
            throw CallErrors.Of(StatusCode.InvalidArgument, $"granary: the limit must be between 1 and {MaxLimit}");
        }

        var limited = new SubscriptionListRequest(request) { Limit = request.Limit == 0 ? DefaultLimit : request.Limit };
        var (responses, missing) = await silos.Invoke((silo, name) => silo.List(limited, name), call.Deadline.Token);
        responses.AddRange(ReadReports().Select(static report => report.List));

        // Several silos report an implicit subscription, one without an owner, and one that is changing its owner.
        var all = responses
            .SelectMany(static response => response.Subscriptions)
            .Where(one => one.Subscriber.Span.StartsWith(request.SubscriberPrefix.Span))
            .OrderBy(static one => (one.Failures == 0, -one.LagRevisions))
            .ThenBy(static one => one.Subscriber.ToStringUtf8(), StringComparer.Ordinal)
            .DistinctBy(static one => (one.Subscriber, one.Id, one.Key))
            .ToList();
        return new SubscriptionListResponse
        {
            Header = member.NewHeader(),
            Subscriptions = { all.Take(limited.Limit) },
            More = all.Count > limited.Limit || responses.Exists(static response => response.More),
            MissingMembers = { missing },
        };
    }

    public async Task<SubscriptionSkipResponse> SubscriptionSkip(SubscriptionSkipRequest request, CallContext call)
    {
        var caller = callers.Admin(call);
        if (request.Id.Length > 0 && !Guid.TryParse(request.Id, out _))
        {
            throw CallErrors.Of(StatusCode.InvalidArgument, "granary: a subscription's ID has 32 hexadecimal digits");
        }

        var list = await SubscriptionList(new SubscriptionListRequest { SubscriberPrefix = request.Subscriber, Limit = MaxLimit }, call);
        if (list.Subscriptions.Any(one => one.Unresponsive && IsFailureOf(request, one)))
        {
            throw CallErrors.Of(
                StatusCode.FailedPrecondition,
                $"granary: {KeyText.Quoted(request.Subscriber)} does not respond, and the cause may be a later revision; "
                + "make its handler return or throw, and restart its silo if it still hangs");
        }

        var (responses, missing) = await silos.Invoke((silo, _) => silo.Skip(request), call.Deadline.Token);
        var reports = ReadReports().FindAll(report => report.List.Subscriptions.Any(one => IsFailureOf(request, one)));
        foreach (var report in reports)
        {
            var key = ByteString.CopyFromUtf8($"{report.Skips}{Guid.NewGuid():N}");
            await keyspace.Put(new PutRequest { Key = key, Value = request.ToByteString(), Lease = report.Lease }, caller, call.Deadline);
        }

        if (responses.Contains(true) || reports.Count > 0)
        {
            return new SubscriptionSkipResponse { Header = member.NewHeader() };
        }

        var unknown = missing.Count > 0 ? $", but these members have not responded: {string.Join(", ", missing)}" : "";
        throw CallErrors.Of(
            StatusCode.FailedPrecondition,
            $"granary: no subscription of {KeyText.Quoted(request.Subscriber)} is failing at revision {request.Revision}{unknown}; "
            + "`granary streams` shows the subscriber and the revision of each failure");
    }

    private static bool IsFailureOf(SubscriptionSkipRequest skip, SubscriptionStatus status) =>
        status.Failures > 0 && status.Subscriber == skip.Subscriber && status.Revision == skip.Revision
        && (skip.Id.Length == 0 || status.Id == Guid.Parse(skip.Id).ToString("N"));

    private List<StoredReport> ReadReports()
    {
        using var view = replica.View();
        return new StoredSubscriptions(view).ReadReports();
    }
}
