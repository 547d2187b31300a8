using Google.Protobuf;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Replication.Commits;

namespace Granary.Grains.KeyRanges.Batches;

/// <summary>The checks that every write, local or forwarded, must pass on the leader before it is evaluated.</summary>
internal static class WriteAdmission
{
    /// <exception cref="EtcdException">Leadership cannot be confirmed, or the disk is full and the write needs space.</exception>
    public static async ValueTask Admit(this ICommitLog log, IMessage request, CancellationToken cancellationToken)
    {
        // A leader that may be cut off queues no writes, whose outcome would be unknown. Safety does not depend on this check.
        if (!log.IsLeading)
        {
            await log.ConfirmLeadership(cancellationToken);
        }

        // The disk may fill up before the quota is reached, also with other programs' files. Deletions and compactions are still admitted.
        if (log.NoSpaceReason is not null && AlarmRules.TakesSpace(request) && !log.MayUseReserve(request))
        {
            throw new EtcdException(EtcdError.NoSpace);
        }
    }
}
