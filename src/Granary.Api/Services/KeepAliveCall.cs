using Granary.Api.Calls;
using Granary.Api.Routing;
using Granary.Grains.Leases;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>
/// One LeaseKeepAlive RPC. Requests that have already arrived go to their grains as a batch; responses keep the order of the requests.
/// </summary>
internal sealed class KeepAliveCall(
    Func<Caller> findCaller, GrainRouter router, LeaderCalls calls, RequestDeadlines deadlines, LocalMember member, LeaseMetrics metrics)
{
    private const int MaxBatch = 1024;

    private static readonly Task<LeaseRenewals> NoRenewals = Task.FromResult(new LeaseRenewals(0, []));

    private readonly List<long> _batch = [];

    /// <summary>Runs until the client has closed its side and received all responses, or disconnects.</summary>
    public async Task Run(
        IRequestStream<LeaseKeepAliveRequest> requests, IResponseStream<LeaseKeepAliveResponse> responses, CancellationTokenSource ended)
    {
        metrics.KeepAliveStreams.Add(1);
        var next = requests.MoveNext(ended.Token);
        try
        {
            while (await next)
            {
                // Batch the requests that have already arrived. No more are processed until their responses are written.
                do
                {
                    _batch.Add(requests.Current.ID);
                    next = requests.MoveNext(ended.Token);
                }
                while (_batch.Count < MaxBatch && next.IsCompletedSuccessfully && await next);

                await RespondToAll(responses, ended.Token);
                _batch.Clear();
            }
        }
        finally
        {
            await ended.CancelAsync();
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            metrics.KeepAliveStreams.Add(-1);
        }
    }

    private async Task RespondToAll(IResponseStream<LeaseKeepAliveResponse> responses, CancellationToken cancellationToken)
    {
        try
        {
            await Respond(_batch, responses, cancellationToken);
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.PermissionDenied && _batch.Count > 1)
        {
            // Only the first denied request ends the call; the requests before it still get responses.
            foreach (var id in _batch)
            {
                await Respond([id], responses, cancellationToken);
            }
        }
    }

    /// <summary>Renews leases in the grains of all slots concurrently, and responds in request order.</summary>
    /// <exception cref="EtcdException">One renewal was rejected, and no response was written.</exception>
    private async Task Respond(List<long> batch, IResponseStream<LeaseKeepAliveResponse> responses, CancellationToken cancellationToken)
    {
        var renewals = await deadlines.Run(deadline => Renew(batch, deadline), cancellationToken);
        var headers = new ResponseHeader?[LeaseGrainKey.Slots];
        var ofSlot = new int[LeaseGrainKey.Slots];
        for (var i = 0; i < batch.Count; i++)
        {
            var slot = LeaseGrainKey.SlotOf(batch[i]);
            var renewal = renewals[slot];
            var response = new LeaseKeepAliveResponse
            {
                Header = headers[slot] ??= member.Complete(new ResponseHeader { Revision = renewal.Revision }),
                ID = batch[i],
                TTL = renewal.TtlSeconds[ofSlot[slot]++],
            };
            await responses.Write(response, flush: i == batch.Count - 1, cancellationToken);
        }
    }

    private Task<LeaseRenewals[]> Renew(List<long> batch, RequestDeadline deadline)
    {
        var caller = findCaller();
        var ids = new List<long>?[LeaseGrainKey.Slots];
        foreach (var id in batch)
        {
            (ids[LeaseGrainKey.SlotOf(id)] ??= []).Add(id);
        }

        return Task.WhenAll(ids.Select((some, slot) => some is null
            ? NoRenewals
            : calls.Call(leader => router.LeaseSlots(leader)[slot].KeepAlive([.. some], caller, deadline.Token), deadline)));
    }
}
