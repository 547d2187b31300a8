using Google.Protobuf;
using Granary.Files;
using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Mvcc;
using Granary.Mvcc.Errors;
using Granary.Protos.Admin;
using Granary.Replication.Raft.Cluster;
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
internal sealed class StoreCreation(
    StoreEnvironment environment, StoreCreateRequest request, ByteString? rootHash, StoreValidation validation)
{
    // The default ports that are tried, if other programs use them.
    private const int MaxPortAttempts = 16;

    private readonly StoreCatalog _catalog = environment.Catalog;
    private readonly StoreDirectories _directories = environment.Directories;
    private readonly StoreSettings _settings = request.Settings ?? new();
    private readonly StoreRow _row = StoreRowSettings.New(request.Name, request.Settings, environment.Options);
    private readonly HashSet<int> _busyPorts = [];
    private bool _hasAuth;
    private long _sizeBytes;

    private bool ChoosesPort => !_settings.HasPort && environment.Options.Stores.UrlPatterns.Count == 0;

    /// <summary>Returns the store's ID.</summary>
    public async Task<ulong> Run(CancellationToken cancellationToken)
    {
        await Check(cancellationToken);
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

            // A restore can take minutes.
            var observed = await _catalog.Survey(port: 0, cancellationToken);
            mayBeInCatalog = true;
            await _catalog.Change(observed, Add, CancellationToken.None);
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

    private async Task Check(CancellationToken cancellationToken)
    {
        StoreRowSettings.Apply(_settings, _row, environment.Options);
        _row.HasOrigin = request.UploadId != 0 || rootHash is not null;
        _row.Replicas.Add(new ReplicaRow { Id = RandomId.New(), Host = _catalog.Host, HasDirectory = true });
        if (request.UploadId != 0 ? rootHash is not null : request.BumpRevision != 0 || request.AuthDisabled || request.SkipHashCheck)
        {
            throw CatalogErrors.Invalid("a root password is only for an empty store, and the options of a restore need a snapshot");
        }

        var current = await _catalog.Read();
        _hasAuth = _row.HasOrigin && !request.AuthDisabled;
        var upload = new FileInfo(_directories.UploadOf(request.UploadId));
        _sizeBytes = upload.Exists ? upload.Length : 0;
        Validate(current.Cluster, _row);
        if (request is { RefuseIfBackedUp: true, UploadId: 0 } && environment.Options.Backup.Url is { } backup)
        {
            await ForeignBackups.RequireNone(backup, _row.Name, current.Cluster, cancellationToken);
        }

        ClusterSurvey survey;
        do
        {
            _row.Port = ChoosesPort ? FreePort(current.Cluster) : _row.Port;
            survey = await ClusterSurvey.Take(_catalog, _row.Port, cancellationToken);
        }
        while (ChoosesPort && survey.ErrorsOfPort(_row.Port).Any() && _busyPorts.Count < MaxPortAttempts && _busyPorts.Add(_row.Port));

        Add(new CatalogEdit(current.Cluster.Clone(), survey.Observed));
        survey.RequireFree(_row.Port);
        if (environment.Shortage() is { } shortage)
        {
            throw CatalogErrors.Refused($"member {environment.Options.Name} {shortage}: send the request to another member");
        }
    }

    private void Validate(ClusterState state, StoreRow row) => validation.Check(state, before: null, row, _hasAuth);

    private void Add(CatalogEdit edit)
    {
        // After an unknown outcome, the edit may find its own store.
        if (edit.State.Stores.Any(store => store.Id == _row.Id))
        {
            return;
        }

        // A concurrent request may have taken the port that was tried.
        var row = _row.Clone();
        row.Port = ChoosesPort ? FreePort(edit.State) : row.Port;
        if (request.RefuseUsedPort && !ChoosesPort && PortHistory.OtherUserOf(edit.State, row) is { } other)
        {
            throw CatalogErrors.Refused($"the clients of the store {other} may still use port {row.Port}: choose another");
        }

        Validate(edit.State, row);
        edit.Create(row, isCountExact: _settings.HasReplicas, _sizeBytes);
    }

    private int FreePort(ClusterState state)
    {
        var hosting = environment.Options.Stores;
        var (first, last) = hosting.Ports ?? StoreHostingOptions.DefaultPorts;
        var port = PortHistory.Choose(state, Enumerable.Range(first, last - first + 1).Except(_busyPorts), hosting.ReusesPorts);
        return port != 0 ? port : throw CatalogErrors.Refused(
            $"all ports in {first}-{last} are taken, or may still be used by the clients of an earlier store: " +
            "widen --store-ports, pass a released one as --port, or start the members with --reuse-store-ports");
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
            _hasAuth &= snapshot.IsAuthEnabled;

            // A concurrent request may have taken the port that was tried, and another one is then chosen.
            Validate(_catalog.State, new StoreRow(_row) { Port = 0 });
            var bump = request.BumpRevision;
            var loaded = SnapshotLoad.Run(snapshot, store, bump, request.AuthDisabled, _ => RequireSpace(), cancellationToken);
            RollForward.Finish(store, loaded, new RevisionRaise(DateTimeOffset.UtcNow) { IsChosen = bump > 0 }, cancellationToken);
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
