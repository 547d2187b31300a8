using System.Globalization;
using Microsoft.Extensions.Hosting;

namespace Granary.Application.Tests.Support;

/// <summary>The base of tests whose applications back up to a directory.</summary>
public abstract class BackedUpTest : WebTest
{
    protected string BackupDirectory => Path.Combine(ContentRoot, "backup");

    protected string[] WithBackup => [$"Granary:BackupUrl={BackupDirectory}", "Granary:BackupInterval=100ms"];

    protected static async Task<long> RevisionOf(IHost app) =>
        (await StoreOf(app).RangeAsync("any", cancellationToken: Cancellation)).Revision;

    /// <summary>Waits until the backup has all writes so far, and returns their revision.</summary>
    protected async Task<long> AwaitBackup(IHost app)
    {
        var revision = await RevisionOf(app);
        await Eventually.Holds($"revision {revision} is uploaded", () => Task.FromResult(IsUploaded()), Extended, Cancellation);
        return revision;

        bool IsUploaded()
        {
            var names = Directory.Exists(BackupDirectory) ? Directory.GetFiles(BackupDirectory, "*_r*", SearchOption.AllDirectories) : [];
            var objects = names.Where(static name => Path.GetExtension(name) is ".db" or ".changes").Select(Path.GetFileName).ToList();
            return objects.Exists(static name => name!.EndsWith(".db", StringComparison.Ordinal))
                && objects.Exists(name => LastRevisionIn(name!) >= revision);
        }

        static long LastRevisionIn(string name) =>
            long.Parse(name.Split("_r")[1].Split('_')[0].Split('-')[^1], CultureInfo.InvariantCulture);
    }
}
