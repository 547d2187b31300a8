using Granary.Api.Routing.Writes;
using Granary.Grains.KeyRanges;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;

namespace Granary.Api.Routing;

/// <summary>Compacts at the leader, and waits until the compaction has taken effect on this member.</summary>
internal sealed class Compactions(
    GrainRouter router, ExactlyOnceWrites writes, ReadBarrier barrier, LocalMember member, CompactionWorker worker)
{
    public async Task<CompactionResponse> Compact(CompactionRequest request, Caller caller, CancellationToken cancellationToken)
    {
        try
        {
            var (response, leader) = await writes.Write(new CompactionWrite(router, request, cancellationToken), caller, cancellationToken);
            await WaitLocally(request, isApplied: leader.IsLocal, cancellationToken);
            member.Complete(response.Header);
            return response;
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.Compacted && request.Physical)
        {
            await WaitLocally(request, isApplied: false, cancellationToken);
            throw;
        }
    }

    private async Task WaitLocally(CompactionRequest request, bool isApplied, CancellationToken cancellationToken)
    {
        if (!isApplied)
        {
            // A compaction has no revision of its own to wait for, so use the read barrier.
            await barrier.Pass(cancellationToken);
        }

        // The grain waits only for the leader's store. etcd promises the removal from the store of the member that responds.
        if (request.Physical)
        {
            worker.Wake();
            await worker.Finished(cancellationToken);
        }
    }
}
