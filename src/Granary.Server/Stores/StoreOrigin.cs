using System.CommandLine;
using Granary.Backup.Restoring;
using Granary.Client;
using Granary.Protos.Admin;
using Granary.Server.Backups;
using Granary.Server.Commands;
using Granary.Settings;
using Grpc.Core;

namespace Granary.Server.Stores;

/// <summary>What a new store starts with: nothing, a root user, a snapshot or a point of a backup.</summary>
internal sealed class StoreOrigin
{
    private readonly Option<string> _passwordFile = new("--root-password-file")
    {
        Description = "Create the store's user root with the password in this file, and enable authentication before any client connects.",
        HelpName = "FILE",
    };

    private readonly Option<string> _from = new("--from")
    {
        Description = "A snapshot file, or a backup's directory or URL. A named store's backup, BACKUP_URL/stores/NAME, also has its "
            + "settings. A backup is first restored in the system's temporary directory.",
        HelpName = "SNAPSHOT|BACKUP",
    };

    private readonly Option<bool> _skipHash = new("--skip-hash-check") { Description = "Accept a snapshot without a hash." };
    private readonly RestoreArguments _restore = new();
    private readonly PointArguments _point = new();
    private readonly BackupArguments _backup = new();
    private Option[] _backupOptions = [];

    public void AddTo(Command command)
    {
        command.Options.Add(_passwordFile);
        command.Options.Add(_from);
        command.Options.Add(_skipHash);
        _restore.AddDataOptionsTo(command);
        var others = command.Options.Count;
        _point.AddTo(command);
        _backup.AddOptionsTo(command);
        _backupOptions = [.. command.Options.Skip(others)];
    }

    /// <summary>Returns a request without a name and settings.</summary>
    /// <exception cref="SettingsException">The options contradict each other, or the password cannot be read.</exception>
    public StoreCreateRequest Read(ParseResult parsed)
    {
        var from = parsed.GetValue(_from);
        if (from is "")
        {
            throw UsageErrors.Exception("--from is empty: pass a snapshot file, or a backup's directory or URL");
        }

        if (!IsBackup(from) && _backupOptions.FirstOrDefault(option => parsed.GetResult(option) is { Implicit: false }) is { } given)
        {
            throw UsageErrors.Exception($"{given.Name} needs --from with a backup, which is a directory or a URL");
        }

        var (authDisabled, bump) = _restore.ReadDataOptions(parsed);
        return new StoreCreateRequest
        {
            RootPassword = parsed.GetValue(_passwordFile) is { } path ? PasswordFile.Read(_passwordFile.Name, path) : "",
            AuthDisabled = authDisabled,
            BumpRevision = bump,
            SkipHashCheck = parsed.GetValue(_skipHash),
        };
    }

    public async Task Create(ParseResult parsed, StoreCreateRequest request, StoreSession session, CancellationToken cancellationToken)
    {
        // This comes first, so that the declaration of an existing store does not depend on its origin.
        var listed = await session.Call(admin => admin.ListAsync(request.Name, includeDeleted: false, cancellationToken));
        if (listed.Stores.Any(store => store.Name == request.Name))
        {
            throw new GranaryException(
                $"granary: the store {request.Name} exists already: choose another name, or pass --or-set to keep it",
                StatusCode.AlreadyExists,
                mayHaveHappened: false);
        }

        await (parsed.GetValue(_from) switch
        {
            null => Send(session, admin => admin.CreateAsync(request, cancellationToken)),
            var url when IsBackup(url) => FromBackup(parsed, url, request, session, cancellationToken),
            var path => FromSnapshot(path, request, session, cancellationToken),
        });
    }

    private static bool IsBackup(string? from) => Directory.Exists(from) || from?.Contains("://", StringComparison.Ordinal) is true;

    private async Task FromBackup(
        ParseResult parsed, string url, StoreCreateRequest request, StoreSession session, CancellationToken cancellationToken)
    {
        var target = _point.Read(parsed);
        using var reader = _backup.Open(parsed, url);
        var history = _backup.Select(parsed, reader, running: null, cancellationToken);
        var saved = SavedSettings.Read(url, history.ClusterId, _backup.RequiresEncryption(parsed) is true, cancellationToken);
        if (reader.RequiresEncryption)
        {
            SavedSettings.RefuseAuthorities(saved, request.Settings);
        }

        var completed = await SavedSettings.Complete(request, saved, session, cancellationToken);

        using var copy = new RestoredCopy(Path.GetTempPath());
        await copy.Fill(new BackupRestore(reader, history, target), cancellationToken);
        var snapshot = Path.Combine(copy.Directory, "snapshot.db");
        await ConsoleProgress.Run(progress => BackupRestoreCommand.Export(copy, snapshot, progress, cancellationToken));
        await FromSnapshot(snapshot, completed, session, cancellationToken);
    }

    private static async Task FromSnapshot(
        string path, StoreCreateRequest request, StoreSession session, CancellationToken cancellationToken)
    {
        if (!File.Exists(path))
        {
            throw new SettingsException($"--from: {path} does not exist: pass a snapshot file, or a backup's directory or URL");
        }

        await using var file = File.OpenRead(path);
        if (!file.CanSeek)
        {
            throw new SettingsException($"--from: {path} is a pipe, but an upload may have to start again: save it to a file");
        }

        await Send(session, admin => ConsoleProgress.Run(async progress =>
        {
            file.Position = 0;
            var uploaded = new UploadProgress(progress.Begin("uploading the snapshot, which the member then restores", file.Length));
            await admin.CreateFromSnapshotAsync(request, file, uploaded, cancellationToken);
            return true;
        }));
    }

    private static Task Send(StoreSession session, Func<StoreAdministration, Task> create)
    {
        var mayExist = false;
        return session.Call(async admin =>
        {
            try
            {
                await create(admin);
            }
            catch (GranaryException exception) when (mayExist && exception.StatusCode == StatusCode.AlreadyExists)
            {
                Reports.Warn(["a response was lost, and the store exists now: it is assumed to be the one that this command has created"]);
            }
            catch (GranaryException exception) when (exception.MayHaveHappened)
            {
                mayExist = true;
                throw;
            }
        });
    }

    private sealed class UploadProgress(Action<long> advance) : IProgress<long>
    {
        private long _reported;

        public void Report(long value)
        {
            advance(value - _reported);
            _reported = value;
        }
    }
}
