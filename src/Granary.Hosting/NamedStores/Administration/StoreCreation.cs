using Google.Protobuf;
using Granary.Files;
using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Mvcc;
using Granary.Mvcc.Errors;
using Granary.Protos.Admin;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Raft.Wire;
using Granary.Settings;
using Granary.Snapshots;
using Granary.Snapshots.Bolt;
using Granary.Storage.Copies;
using Granary.Storage.Stores.Rocks;

namespace Granary.Hosting.NamedStores.Administration;

/// <summary>One request to create a store. This member builds the first replica, and only then adds the store to the catalog.</summary>
/// <remarks>So a bad snapshot changes nothing, and no two members can ever found the same store.</remarks>
/// <param name="rootHash">The hash of the root password; null for none.</param>
/// <param name="needsProtection">Whether the store must not be open to every client by default.</param>
internal sealed class StoreCreation(StoreEnvironment environment, StoreCreateRequest request, ByteString? rootHash, bool needsProtection)
{
    // The default ports that are tried, if other programs use them.
    private const int MaxPortAttempts = 16;

    private readonly StoreCatalog _catalog = environment.Catalog;
    private readonly StoreDirectories _directories = environment.Directories;
    private readonly StoreSettings _settings = request.Settings ?? new();
    private readonly StoreRow _row = StoreRowSettings.New(request.Name, environment.Options);
    private readonly HashSet<int> _busyPorts = [];

    private bool ChoosesPort => !_settings.HasPort && environment.Options.Stores.UrlPatterns.Count == 0;

    /// <summary>Returns the store's ID.</summary>
    public async Task<ulong> Run(CancellationToken cancellationToken)
    {
        var survey = await Check(cancellationToken);
        if (request.DryRun)
        {
            return 0;
        }

        _directories.Pin(_row.Id);
        _directories.Pin(request.UploadId);
        var mayBeInCatalog = false;
        try
        {
            await OwnThread.Run(() => Build(cancellationToken)).Unwrap();
            mayBeInCatalog = true;
            await _catalog.Change(edit => Add(edit, survey), CancellationToken.None);
            return _row.Id;
        }
        catch (Exception exception) when (!mayBeInCatalog || exception is EtcdException)
        {
            await OwnThread.Run(DeleteStaged);
            throw;
        }
        finally
        {
            _directories.Unpin(_row.Id);
            _directories.Unpin(request.UploadId);
        }
    }

    private async Task<ClusterSurvey> Check(CancellationToken cancellationToken)
    {
        StoreRowSettings.Apply(_settings, _row, environment.Options);
        _row.HasOrigin = request.UploadId != 0 || rootHash is not null;
        _row.Replicas.Add(new ReplicaRow { Id = RandomId.New(), Host = _catalog.Host, HasDirectory = true });
        if (request.UploadId != 0 ? rootHash is not null : request.BumpRevision != 0 || request.AuthDisabled || request.SkipHashCheck)
        {
            throw CatalogErrors.Invalid("a root password is only for an empty store, and the options of a restore need a snapshot");
        }

        var current = await _catalog.Read();
        new CatalogEdit(current.Cluster, current.Active).RequireUnique(_row);
        RequireProtection(hasAuth: _row.HasOrigin && !request.AuthDisabled);
        ClusterSurvey survey;
        do
        {
            _row.Port = ChoosesPort ? FreePort(current.Cluster) : _row.Port;
            survey = await ClusterSurvey.Take(_catalog, _row.Port, cancellationToken);
        }
        while (ChoosesPort && survey.ErrorsOfPort(_row.Port).Any() && _busyPorts.Count < MaxPortAttempts && _busyPorts.Add(_row.Port));

        Add(new CatalogEdit(current.Cluster.Clone(), current.Active), survey);
        survey.RequireFree(_row.Port);
        if (environment.Shortage() is { } shortage)
        {
            throw CatalogErrors.Refused($"member {environment.Options.Name} {shortage}: send the request to another member");
        }

        return survey;
    }

    private void RequireProtection(bool hasAuth)
    {
        if (needsProtection && !hasAuth && _row.AllowedClients.Count == 0)
        {
            throw CatalogErrors.Refused(
                "this cluster restricts its clients, but the new store would be open to all of them: " +
                "pass --root-password-file or --allow-client, which may be '*'");
        }
    }

    private void Add(CatalogEdit edit, ClusterSurvey survey)
    {
        // A concurrent request may have taken the port that was tried.
        var row = _row.Clone();
        row.Port = ChoosesPort ? FreePort(edit.State) : row.Port;
        survey.ApplyTo(edit.Placement);
        edit.Create(row, isCountExact: _settings.HasReplicas);
    }

    // A deleted store's clients may still be connecting to its port.
    private int FreePort(ClusterState state)
    {
        var (first, last) = environment.Options.Stores.Ports ?? StoreHostingOptions.DefaultPorts;
        var taken = state.Stores.Where(store => store.Id != _row.Id).Select(static store => store.Port).Concat(_busyPorts);
        return Enumerable.Range(first, last - first + 1).Except(taken).FirstOrDefault() is > 0 and var port ? port
            : throw CatalogErrors.Refused($"all ports in {first}-{last} are taken: widen --store-ports, or purge a deleted store");
    }

    private Task Build(CancellationToken cancellationToken)
    {
        _directories.CreateRoot();
        DurableFiles.CreateDirectory(_directories.StagingOf(_row.Id));
        var directory = DataDirectory.Existing(_directories.StagingOf(_row.Id));
        if (_row.HasOrigin)
        {
            using var store = new RocksStore(new RocksStoreOptions { Directory = directory.Store, BlockCacheBytes = 16 << 20 });
            if (rootHash is not null)
            {
                ProtectedStore.Fill(store, rootHash);
            }
            else
            {
                Load(store, cancellationToken);
            }
        }

        return ReplicaBootstrap.Found(directory.Raft, environment.JournalIn, _catalog.State, _row);
    }

    private void Load(RocksStore store, CancellationToken cancellationToken)
    {
        var path = _directories.UploadOf(request.UploadId);
        if (!File.Exists(path))
        {
            throw CatalogErrors.NotFound("this member has no such upload: send the snapshot and the request to one member");
        }

        try
        {
            if (!request.SkipHashCheck)
            {
                SnapshotFile.VerifyHash(path, progress: null, cancellationToken);
            }

            using var snapshot = SnapshotFile.Open(path);
            RequireProtection(hasAuth: snapshot.IsAuthEnabled && !request.AuthDisabled);
            SnapshotLoad.Run(snapshot, store, request.BumpRevision, request.AuthDisabled, _ => RequireSpace(), cancellationToken);
        }
        catch (Exception exception) when (exception is SnapshotRefusedException or BoltDamagedException)
        {
            throw CatalogErrors.Invalid(exception.Message.Replace(path, "the snapshot", StringComparison.Ordinal));
        }
        finally
        {
            File.Delete(path);
        }
    }

    // A restore must not fill the disk under the other stores.
    private void RequireSpace()
    {
        if (!environment.Server.Disk.HasSpaceForTemporary())
        {
            throw CatalogErrors.Refused($"member {environment.Options.Name} has too little disk space for the restored store");
        }
    }

    private void DeleteStaged()
    {
        if (Directory.Exists(_directories.StagingOf(_row.Id)))
        {
            Directory.Delete(_directories.StagingOf(_row.Id), recursive: true);
        }
    }
}
