using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Grains.Tracing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication;
using Granary.Replication.Roles;

namespace Granary.Api.Routing.Writes;

/// <summary>Makes a write at the leader, and waits until this member has applied it, so that the next local read sees it.</summary>
internal sealed class LeaderWrites(ILeadership leadership, ExactlyOnceWrites writes, LocalMember member)
{
    private const string LocalApply = "wait for local apply";

    /// <summary>Makes a write that may create a revision, and completes its response header.</summary>
    /// <exception cref="EtcdException">The write was rejected, or its outcome is unknown.</exception>
    public async Task<T> Write<T>(LeaderWrite<T> write, Func<T, ResponseHeader> headerOf, Caller caller, RequestDeadline deadline)
        where T : IMessage
    {
        var (response, leader) = await writes.Write(write, caller, deadline);
        var header = headerOf(response);
        if (!leader.IsLocal)
        {
            if (write.Reservation is { } reservation)
            {
                await WriteResponses.Charge(response, reservation, deadline);
            }

            using var span = GrainTrace.StartWait(LocalApply);
            await leadership.WaitForRevision(new StoreRevision(header.Revision), deadline.Token);
        }

        member.Complete(header);
        return response;
    }

    /// <summary>Changes alarms, users, limits or ranges. The grain method returns a log index that includes the change.</summary>
    /// <exception cref="EtcdException">The write was rejected, or its outcome is unknown.</exception>
    public async Task WriteRecord(Caller caller, Func<Leader, Caller, ValueTask<long>> send, RequestDeadline deadline)
    {
        var (index, leader) = await writes.Write(new LeaderWrite<long>(send, static applied => applied.Index), caller, deadline);
        if (!leader.IsLocal)
        {
            using var span = GrainTrace.StartWait(LocalApply);
            await leadership.WaitForApplied(new RecordIndex(index), deadline.Token);
        }
    }
}
