using Granary.Api.Calls;
using Granary.Api.Routing;
using Granary.Grains.Replication;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Platform;
using Granary.Protos;
using Granary.Replication;
using Granary.Replication.Roles;
using Granary.Streams.Registry;
using Grpc.Core;
using Orleans.Runtime;

namespace Granary.Hosting.InProcess;

/// <summary>
/// Executes the txns of the stream provider. They are the server's own, and bypass the request pipeline, which would reject them on a
/// learner and thereby stall the subscribers there.
/// </summary>
internal sealed class StreamStore(
    Keyspace keyspace, ILeadership leadership, LocalMember member, OtherReplicas replicas, RequestDeadlines deadlines) : IStreamStore
{
    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(50), TimeSpan.FromSeconds(1));

    public bool HasLeader => leadership.IsLeaderAlive;

    public TimeProvider ProbeClock => CoarseClock.Instance;

    public Task<bool> Responds(SiloAddress silo, TimeSpan timeout, CancellationToken cancellationToken) =>
        replicas.Responds(silo.ToParsableString(), timeout, cancellationToken);

    public async Task<TxnResponse> Txn(TxnRequest request, CancellationToken cancellationToken)
    {
        // Neither the subscriber's scheduler nor its request context may reach the server's code.
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        RequestContext.Clear();
        try
        {
            var response = await deadlines.Run(deadline => Retry(request, deadline), cancellationToken);
            member.Complete(response.Header);
            return response;
        }
        catch (RequestExpiredException)
        {
            throw new TimeoutException("The stream provider cannot reach the store's leader. Try again when the cluster has one.");
        }
    }

    private Task<TxnResponse> Retry(TxnRequest request, RequestDeadline deadline) => Delays.Retry<TxnResponse, Exception>(
        () => keyspace.Txn(request.Clone(), Caller.Server, deadline),
        static failure => failure is OrleansException or EtcdException { Error.Code: StatusCode.Unavailable },
        TimeProvider.System,
        deadline.Token);
}
