using Google.Protobuf;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Replication.Commits;

namespace Granary.Grains.KeyRanges;

/// <summary>The checks that every write, local or forwarded, must pass on the leader before it is evaluated.</summary>
internal static class WriteAdmission
{
    /// <exception cref="EtcdException">Leadership cannot be confirmed, or the disk is full and the write needs space.</exception>
    public static async ValueTask Admit(this ICommitLog log, IMessage request, CancellationToken cancellationToken)
    {
        // Even a write that changes nothing reports on the current state.
        await log.ConfirmLeadership(cancellationToken);

        // The disk may fill up before the quota is reached, also with other programs' files. Deletions and compactions are still admitted.
        EtcdException.ThrowIf(log.Shortage is not null && AlarmRules.TakesSpace(request) ? EtcdError.NoSpace : null);
    }
}
