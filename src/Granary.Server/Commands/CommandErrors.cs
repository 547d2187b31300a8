using Granary.Backup;
using Granary.Client;
using Granary.Files;
using Granary.Log.Segments;
using Granary.Replication.Migrations;
using Granary.Settings;
using Granary.Snapshots.Bolt;
using Granary.Storage.Copies;
using Granary.Storage.Stores.Rocks;

namespace Granary.Server.Commands;

/// <summary>Turns what can go wrong in a command that works on files into one line and an exit code.</summary>
internal static class CommandErrors
{
    private const int Failed = 1;
    private const int Interrupted = 130;

    public static async Task<int> Run(
        Func<Task<int>> command, CancellationToken cancellationToken, string afterInterrupt = "nothing unfinished was left in place")
    {
        try
        {
            return await command();
        }
        catch (Exception exception) when (exception is OperationCanceledException || (exception is GranaryException && cancellationToken.IsCancellationRequested))
        {
            await Console.Error.WriteLineAsync($"granary: interrupted; {afterInterrupt}");
            return Interrupted;
        }
        catch (BoltDamagedException exception)
        {
            await Console.Error.WriteLineAsync($"granary: the snapshot is damaged: {exception.Message}; nothing was changed. Use another copy of it");
            return Failed;
        }
        catch (GranaryException exception)
        {
            await Console.Error.WriteLineAsync($"granary: {ConnectionFailure.Of(exception)}");
            return Failed;
        }
        catch (Exception exception) when (exception is SettingsException or SnapshotRefusedException or IOException or UnauthorizedAccessException
            or StoreDamagedException or RocksException or LogDamagedException or LogInUseException or InvalidDataException or UnsupportedFormatException
            or MigrationException or BackupException)
        {
            await Console.Error.WriteLineAsync($"granary: {SystemErrors.Describe(exception)}");
            return exception is SettingsException invalid ? invalid.ExitCode : Failed;
        }
    }
}
