using System.CommandLine;
using Granary.Backup;
using Granary.Backup.Histories;
using Granary.Backup.Restoring;
using Granary.Backup.Targets;
using Granary.Server.Commands;
using Granary.Settings;

namespace Granary.Server.Backups;

/// <summary>The arguments that select a backup and one of its histories.</summary>
internal sealed class BackupArguments
{
    private readonly Argument<string> _url = new("URL")
    {
        Description = "The backup: a directory, file:///DIR or s3://BUCKET/PREFIX, as in the server's --backup-url.",
    };

    private readonly Option<string[]> _keyFiles = new("--key-file")
    {
        Description = "The server's --backup-key-file. Repeat it if the key has changed.",
        HelpName = "FILE",
    };

    private readonly Option<bool> _requireEncryption = new("--require-encryption")
    {
        Description = "Refuse objects that are not encrypted (default: true with --key-file). With false, they are accepted.",
    };

    private readonly Option<string> _history = new("--history")
    {
        Description = "The history to use, as `granary backup list` shows it. It is needed if several clusters have written to the location.",
        HelpName = "ID",
    };

    public void AddTo(Command command, bool readsContent = true)
    {
        command.Arguments.Add(_url);
        AddOptionsTo(command, readsContent);
    }

    /// <summary>Adds all but the URL, for a command that gets it in another way.</summary>
    public void AddOptionsTo(Command command, bool readsContent = true)
    {
        command.Options.Add(_history);
        command.Options.Add(_keyFiles);
        if (readsContent)
        {
            command.Options.Add(_requireEncryption);
        }
    }

    public string Url(ParseResult parsed) => parsed.GetValue(_url)!;

    /// <summary>The key files, in the order of the reader's keys.</summary>
    public string[] KeyFiles(ParseResult parsed) => parsed.GetValue(_keyFiles) ?? [];

    /// <summary>The value of --require-encryption; null if it is absent.</summary>
    public bool? RequiresEncryption(ParseResult parsed) =>
        parsed.GetResult(_requireEncryption) is { Implicit: false } ? parsed.GetValue(_requireEncryption) : null;

    /// <exception cref="SettingsException">The URL or a key file cannot be used.</exception>
    public BackupReader Open(ParseResult parsed, string? url = null)
    {
        if (parsed.GetValue(_requireEncryption) && KeyFiles(parsed).Length == 0)
        {
            throw UsageErrors.Exception("--require-encryption needs --key-file");
        }

        try
        {
            return new BackupReader(BackupUrl.Parse(url ?? Url(parsed)), [.. KeyFiles(parsed).Select(BackupSettings.ReadKey)])
            {
                RequiresEncryption = RequiresEncryption(parsed) ?? KeyFiles(parsed).Length > 0,
            };
        }
        catch (FormatException exception)
        {
            throw new SettingsException(exception.Message);
        }
    }

    /// <summary>The histories whose IDs start with the given one; all if none is given.</summary>
    /// <exception cref="BackupException">There is no such history.</exception>
    public IReadOnlyList<History> Filter(ParseResult parsed, IReadOnlyList<History> histories)
    {
        var id = parsed.GetValue(_history) ?? "";
        return histories.Where(history => history.HasIdThatStartsWith(id)).ToList() is { Count: > 0 } found
            ? found
            : throw new BackupException($"the backup has no history {id}. It has:{History.Describe(histories)}");
    }

    /// <summary>Lists the backup and returns the selected history. It never guesses between the histories of different clusters.</summary>
    /// <param name="parsed">The command line.</param>
    /// <param name="reader">The backup.</param>
    /// <param name="running">The cluster whose history is the default, and its current term's ID; null for the only history.</param>
    /// <param name="cancellationToken">A token that cancels the listing.</param>
    /// <exception cref="BackupException">There is no such history, or several.</exception>
    public History Select(ParseResult parsed, BackupReader reader, (ulong ClusterId, ulong TermId)? running, CancellationToken cancellationToken)
    {
        var histories = Filter(parsed, reader.List(cancellationToken).Histories);
        var own = running is not var (clusterId, termId) || parsed.GetValue(_history) is not null ? histories
            : histories.FirstOrDefault(history => history.HeadLeaderId == termId) is { } current ? [current]
            : [.. histories.Where(history => history.ClusterId == clusterId)];
        var problem = own.Count == 0 ? $"no history of the cluster {running?.ClusterId:x16}" : "several histories";
        return own is [var only]
            ? only
            : throw new BackupException($"the backup has {problem}: select one with --history ID{History.Describe(histories)}");
    }
}
