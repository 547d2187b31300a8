using Granary.Backup.Format;
using Granary.Backup.Histories;

namespace Granary.Backup.Restoring;

/// <summary>A listed object is missing, truncated or corrupt.</summary>
/// <param name="damaged">The object.</param>
/// <param name="problem">The rest of a sentence that starts with its name.</param>
public sealed class BackupDamagedException(BackupObject damaged, string problem) : BackupException($"{damaged.Name} {problem}")
{
    public BackupObject Damaged => damaged;

    public BackupProblem Problem => new(damaged.Name, problem);
}
