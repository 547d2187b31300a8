using System.Security.Cryptography;
using System.Text;

namespace Granary.Orleans.Server.Deployments;

/// <summary>The evidence about an application that is about to start without any state, and the verdict on it.</summary>
/// <remarks>
/// An operator confirms such a start with a code from its refusal. The code is a hash of the findings and the day, so a setting that is
/// left in place does not confirm another accident: that has another backup history, another record of a directory, or another day.
/// </remarks>
/// <param name="Subject">What would be empty, as the start of a sentence.</param>
internal sealed record EmptyStart(string Subject)
{
    public const string Setting = "Granary:ConfirmEmptyStart";

    /// <summary>Lists the services that share a store, or has <c>*</c> for any.</summary>
    public const string ServicesSetting = "Granary:Services";

    /// <summary>Why the data directory will not outlast a deployment; null if it will, or if none is created.</summary>
    public string? ShortLived { get; init; }

    /// <summary>The location of the backup, if it has objects or cannot be listed.</summary>
    public BackupFinding? Backup { get; init; }

    /// <summary>Whether the data directory has had a store before.</summary>
    public bool IsEmptied { get; init; }

    /// <summary>The directories with a store that this start would leave unused.</summary>
    public IReadOnlyList<string> UnusedDirectories { get; init; } = [];

    /// <summary>The services that have state in the store, if the application's has none.</summary>
    public IReadOnlyList<string> OtherServices { get; init; } = [];

    /// <summary>Changes with each store that this installation creates.</summary>
    public string Generation { get; init; } = "";

    /// <summary>Returns why the start must not continue, with the remedies; null if it may.</summary>
    /// <param name="confirmations">The codes that the operator has set.</param>
    /// <param name="today">The date in UTC. A code of the day before is valid too.</param>
    public string? Refusal(IReadOnlyCollection<string> confirmations, DateOnly today)
    {
        // Each deployment would repeat this loss, so nothing confirms it.
        if (ShortLived is not null)
        {
            return $"{Subject} would not last, because {ShortLived}. Set Granary:DataDir to a directory on a persistent volume, or set " +
                "ConnectionStrings:granary. If the state need not last, set Granary:Engine to memory.";
        }

        var findings = string.Join(' ', Findings());
        string[] codes = [CodeOf(findings, today), CodeOf(findings, today.AddDays(-1))];
        return findings.Length == 0 || codes.Intersect(confirmations, StringComparer.OrdinalIgnoreCase).Any()
            ? null
            : $"{Subject} would start empty. {findings} {Backup?.Error}".TrimEnd() +
                $" If an empty start is intended, set {Setting} to {codes[0]}.";
    }

    private IEnumerable<string> Findings()
    {
        if (Backup is { Error: not null })
        {
            yield return $"{Backup.Url} may have a backup, but cannot be listed: correct Granary:BackupUrl or its credentials.";
        }
        else if (Backup is not null)
        {
            yield return $"{Backup.Url} has a backup: to restore it, set Granary:RestoreTo to latest.";
        }

        if (IsEmptied)
        {
            yield return "Its directory has had a store: mount the volume that has it.";
        }

        if (UnusedDirectories.Count > 0)
        {
            yield return $"There is a store in {string.Join(" and ", UnusedDirectories)}: to keep its state, set Granary:DataDir to that " +
                "directory and no connection string, or move the directory. Delete it if it is obsolete.";
        }

        if (OtherServices.Count > 0)
        {
            yield return $"The store has state for \"{string.Join("\", \"", OtherServices)}\": if that is this application's, " +
                $"set Orleans:ServiceId to that name. If they share the store, list all their IDs and this one in {ServicesSetting}.";
        }
    }

    // It leaves out the subject's directory, so that one code serves all instances with the same findings.
    private string CodeOf(string findings, DateOnly day)
    {
        var text = string.Join('\n', findings, Backup?.Content, Generation, day.DayNumber);
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)), 0, 5);
    }
}

/// <param name="Url">The location.</param>
/// <param name="Content">Identifies the backup's histories.</param>
/// <param name="Error">Why the location cannot be listed.</param>
internal sealed record BackupFinding(string Url, string Content = "", string? Error = null);
