using Granary.Backup.Restoring;
using Granary.Backup.Targets;
using Granary.Hosting.Lifetime;

namespace Granary.Orleans.Server.Deployments;

/// <summary>Gathers the evidence for an <see cref="EmptyStart"/> before the server of this process creates a store.</summary>
internal sealed class NewStoreCheck(Deployment deployment, IHostEnvironment environment)
{
    private static readonly TimeSpan ListTimeout = TimeSpan.FromSeconds(30);

    private volatile bool _hasRun;

    private string Directory => Path.TrimEndingDirectorySeparator(Path.GetFullPath(deployment.Server!.EffectiveDataDirectory));

    /// <summary>Returns why no store may be created, or null.</summary>
    public async Task<string?> Run(CancellationToken cancellationToken)
    {
        _hasRun = true;
        if (deployment.IsTest)
        {
            return null;
        }

        var isDevelopment = environment.IsDevelopment();
        var used = deployment.UsedDirectories;
        var lifetime = isDevelopment ? null : DirectoryLifetime.OfProcess(environment);
        return deployment.RefusalOf(new EmptyStart($"The store in {Directory}")
        {
            ShortLived = lifetime?.WhyShort(Directory, deployment.HasDefaultDirectory),
            Backup = deployment.Server!.Backup.Url is { } url ? await FindBackup(url, cancellationToken) : null,

            // Developers delete their data to start from scratch.
            IsEmptied = !isDevelopment && used.Contains(Directory),
            UnusedDirectories = [.. used.WithStores(deployment.ServerDirectories).Except([Directory])],
            Generation = used.Generation(),
        });
    }

    /// <summary>Records the directory in which the server has started.</summary>
    public void RecordStart()
    {
        if (deployment is { IsTest: false, HasOwnStore: true })
        {
            deployment.UsedDirectories.Record(Directory, deployment.HasDefaultDirectory, isNew: _hasRun);
        }
    }

    private static async Task<BackupFinding?> FindBackup(BackupUrl url, CancellationToken cancellationToken)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(ListTimeout);
        var expired = deadline.Token;
        try
        {
            var leaders = await OwnThread.Run(ListLeaders).WaitAsync(expired);
            return leaders.Count == 0 ? null : new BackupFinding($"{url}", string.Join(' ', leaders));
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return new BackupFinding($"{url}", Error: $"({(exception is OperationCanceledException ? "no response" : exception.Message)})");
        }

        IReadOnlyList<ulong> ListLeaders()
        {
            using var reader = new BackupReader(url, keys: []);
            return reader.ListLeaders(expired);
        }
    }
}
