using Granary.Api.Calls;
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
    public async Task<CompactionResponse> Compact(CompactionRequest request, Caller caller, RequestDeadline deadline)
    {
        var write = new LeaderWrite<CompactionResponse>(
            (leader, caller) => router.Keyspace(leader).Compact(request, caller, deadline.Token),
            static applied => new CompactionResponse { Header = applied.NewHeader() },
            IsLong: request.Physical);
        try
        {
            var (response, leader) = await writes.Write(write, caller, deadline);
            await WaitLocally(request, isApplied: leader.IsLocal, deadline);
            member.Complete(response.Header);
            return response;
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.Compacted && request.Physical)
        {
            await WaitLocally(request, isApplied: false, deadline);
            throw;
        }
    }

    private async Task WaitLocally(CompactionRequest request, bool isApplied, RequestDeadline deadline)
    {
        if (!isApplied)
        {
            // A compaction has no revision of its own to wait for, so use the read barrier.
            await barrier.Pass(deadline);
        }

        // The grain waits only for the leader's store. etcd promises the removal from the store of the member that responds.
        if (request.Physical)
        {
            worker.Wake();
            using var paused = deadline.Pause();
            await worker.Finished(deadline.Token);
        }
    }
}
