namespace Granary.Backup.Histories;

/// <summary>An object that is missing or damaged.</summary>
/// <param name="Name">Its name, which ends with <c>*</c> if only its start is known.</param>
/// <param name="Problem">The rest of a sentence that starts with the name.</param>
public sealed record BackupProblem(string Name, string Problem)
{
    public override string ToString() => $"{Name} {Problem}";
}
