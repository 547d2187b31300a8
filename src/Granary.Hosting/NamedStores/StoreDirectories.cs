using System.Collections.Concurrent;
using System.Globalization;
using Granary.Files;
using Granary.Hosting.Data;
using Granary.Mvcc;
using Granary.Replication;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Granary.Settings;

namespace Granary.Hosting.NamedStores;

/// <summary>This member's files of named stores: a data directory for each replica, by its store's ID. It is thread-safe.</summary>
/// <remarks>
/// A directory is deleted only on evidence in the catalog: its store was purged, or lives on without this member's replica. A missing
/// row deletes nothing. Directories appear and disappear by a rename, so a crash leaves no partial one.
/// </remarks>
internal sealed partial class StoreDirectories(ServerOptions options, ILogger logger)
{
    private const string Staged = ".new";
    private const string Uploaded = ".upload";
    private const string Discarded = ".discarded";

    private static readonly TimeSpan AbandonedAfter = TimeSpan.FromHours(1);

    private readonly string _root = DataDirectory.NamedStoresIn(options.EffectiveDataDirectory);

    // Held from reading the catalog until a directory is discarded, so that an outdated decision cannot hit a new replica.
    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<ulong, byte> _pinned = new();
    private readonly HashSet<string> _reported = [];
    private readonly Signal _rootCreated = new();

    /// <summary>Completes when the folder of all stores is next created, as by a cluster's first upload.</summary>
    public Task RootCreated => _rootCreated.Next;

    public bool Exists => Directory.Exists(_root);

    public string PathOf(ulong store) => Path.Combine(_root, $"{store:x16}");

    /// <summary>Where a store's first replica is built, before the catalog has the store.</summary>
    public string StagingOf(ulong store) => PathOf(store) + Staged;

    public string UploadOf(ulong upload) => PathOf(upload) + Uploaded;

    public void CreateRoot()
    {
        if (!Exists)
        {
            DurableFiles.CreateDirectory(_root);
            _rootCreated.Notify();
        }
    }

    /// <summary>Keeps a staged store or an upload from expiring.</summary>
    public void Pin(ulong id) => _pinned[id] = 0;

    public void Unpin(ulong id) => _pinned.TryRemove(id, out _);

    /// <summary>Puts a staged directory in place, if there is one.</summary>
    public void Adopt(ulong store)
    {
        if (Directory.Exists(StagingOf(store)) && !Directory.Exists(PathOf(store)))
        {
            DurableFiles.RenameDirectory(StagingOf(store), PathOf(store));
        }
    }

    /// <summary>Creates the empty directory of a replica that has never run, in place of this member's earlier one.</summary>
    /// <exception cref="IOException">The directory is that of another member.</exception>
    public void CreateEmpty(ulong store, ulong host)
    {
        lock (_gate)
        {
            if (IsOfOtherHost(PathOf(store), host))
            {
                throw new IOException($"{PathOf(store)} was created by another member: move it away");
            }

            Discard(PathOf(store));
            Discard(StagingOf(store));
            CreateRoot();
            DurableFiles.CreateDirectory(PathOf(store));
        }
    }

    /// <summary>Deletes what is no longer needed, and logs what it cannot delete or does not know. One sweep runs at a time.</summary>
    public void Sweep(StoreCatalog catalog, ICollection<ulong> inUse) => Try(_root, () =>
    {
        foreach (var path in Exists ? Directory.GetFileSystemEntries(_root) : [])
        {
            var name = Path.GetFileNameWithoutExtension(path);
            if (ulong.TryParse(name, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) && !inUse.Contains(id))
            {
                Try(path, () => Review(path, id, catalog));
            }
        }

        foreach (var path in Exists ? Directory.GetDirectories(_root, "*" + Discarded) : [])
        {
            Try(path, () => Directory.Delete(path, recursive: true));
        }
    });

    private static bool IsOfOtherHost(string path, ulong host)
    {
        try
        {
            return DataDirectory.RaftIn(path).ReadIdentity().Host != host;
        }
        catch (InvalidDataException)
        {
            // No member could use it.
            return false;
        }
    }

    private static void Discard(string path)
    {
        if (Directory.Exists(path))
        {
            DurableFiles.RenameDirectory(path, $"{path}-{RandomId.New():x}{Discarded}");
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "{Path} is kept: {Reason}")]
    private static partial void LogKept(ILogger logger, string path, string reason);

    private void Review(string path, ulong id, StoreCatalog catalog)
    {
        var kind = Path.GetExtension(path);
        var isAbandoned = !_pinned.ContainsKey(id) && DateTime.UtcNow - File.GetLastWriteTimeUtc(path) > AbandonedAfter;
        if (kind == Uploaded && isAbandoned)
        {
            File.Delete(path);
        }

        if (kind is not ("" or Staged))
        {
            return;
        }

        lock (_gate)
        {
            var state = catalog.State;
            var store = state.Stores.FirstOrDefault(row => row.Id == id);

            // Until a recovery has succeeded, a discarded replica may be the only intact one.
            if (store?.ReplicaOn(catalog.Host) is not null || store is { IsForced: true })
            {
                return;
            }

            var hasMoved = store is not null && !IsOfOtherHost(path, catalog.Host);
            if (hasMoved || state.PurgedStores.Contains(id) || (kind == Staged && isAbandoned))
            {
                Discard(path);
            }
            else if (kind != Staged)
            {
                Report(path, "the catalog does not have this replica. Delete the directory if you do not need it");
            }
        }
    }

    private void Try(string path, Action work)
    {
        try
        {
            work();
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or UnsupportedFormatException)
        {
            Report(path, exception.Message);
        }
    }

    private void Report(string path, string reason)
    {
        if (_reported.Add(path))
        {
            LogKept(logger, path, reason);
        }
    }
}
