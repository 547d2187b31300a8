using Google.Protobuf;
using Granary.Grains.KeyRanges;
using Granary.Grains.Tracing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Replication;
using Granary.Replication.Roles;

namespace Granary.Api.Routing.Writes;

/// <summary>Makes a write at the leader, and waits until this member has applied it, so that the next local read sees it.</summary>
internal sealed class LeaderWrites(ILeadership leadership, ExactlyOnceWrites writes, LocalMember member, ApiOptions options)
{
    /// <summary>
    /// Makes a write, and completes its response header. At the leader, nothing is written until the response has memory.
    /// </summary>
    /// <exception cref="EtcdException">The write was rejected, or its outcome is unknown.</exception>
    public async Task<T> Write<T>(IKeyWrite<T> write, Caller caller, CancellationToken cancellationToken)
        where T : class, IMessage
    {
        var (response, leader) = await writes.Write(write, caller, cancellationToken);
        while (response is null)
        {
            await write.Reservation!.Take(cancellationToken);
            (response, leader) = await writes.Write(write, caller, cancellationToken);
        }

        var header = write.HeaderOf(response);
        if (!leader.IsLocal)
        {
            if (write.Reservation is { } reservation)
            {
                await WriteResponses.Charge(response, reservation, cancellationToken);
            }

            var revision = header.Revision;
            await WaitLocally(token => leadership.WaitForRevision(new StoreRevision(revision), token), cancellationToken);
        }

        member.Complete(header);
        return response;
    }

    /// <summary>Makes a write that has no revision, and whose grain method returns a log index.</summary>
    /// <exception cref="EtcdException">The write was rejected, or its outcome is unknown.</exception>
    public async Task WriteRecord(Caller caller, Func<Leader, Caller, ValueTask<long>> send, CancellationToken cancellationToken)
    {
        var (index, leader) = await writes.Write(new RecordWrite(send), caller, cancellationToken);
        if (!leader.IsLocal)
        {
            await WaitLocally(token => leadership.WaitForApplied(new RecordIndex(index), token), cancellationToken);
        }
    }

    // A timeout means that this member is lagging or out of disk space. The write has still taken effect.
    private async ValueTask WaitLocally(Func<CancellationToken, ValueTask> wait, CancellationToken cancellationToken)
    {
        using var span = GrainTrace.StartWait("wait for local apply");
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(options.WriteTimeout);
        try
        {
            await wait(deadline.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new EtcdException(EtcdError.Timeout, outcomeUnknown: true);
        }
    }
}
