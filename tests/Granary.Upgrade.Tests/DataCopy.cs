using System.IO.Hashing;
using System.Security.Cryptography;
using Granary.Replication.Migrations;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;

namespace Granary.Upgrade.Tests;

/// <summary>A data directory in a temporary folder, with a server that has not been started on it.</summary>
internal sealed class DataCopy(params string[] flags) : IAsyncDisposable
{
    public static readonly Fixture Format1Killed = new("format-1-6b573f9", Fixture.Killed);

    public TestSupport.Server Server { get; } = TestSupport.Server.NotStarted(Product.Granary, flags);

    public string Root => Server.DataDirectory;

    public MigrationOptions Migration => new(Path.Combine(Root, "store"), Path.Combine(Root, "log"), Path.Combine(Root, "migration"));

    /// <summary>Which of the store, the new store and the old store exist.</summary>
    public string Layout =>
        string.Join(' ', new[] { Migration.Store, Path.Combine(Migration.Work, "new"), Path.Combine(Migration.Work, "old") }.Where(Directory.Exists).Select(Path.GetFileName));

    public static DataCopy Of(Fixture fixture, string[]? flags = null)
    {
        var copy = new DataCopy(flags ?? FixtureFlags.Embedded);
        fixture.ExtractTo(copy.Server.Home);
        return copy;
    }

    /// <summary>The name, modification time and checksum of a directory and of everything below it.</summary>
    public static List<string> Fingerprint(string directory) =>
    [
        .. Directory.GetFileSystemEntries(directory, "*", SearchOption.AllDirectories).Append(directory).Order(StringComparer.Ordinal).Select(path =>
            $"{Path.GetRelativePath(directory, path)} {File.GetLastWriteTimeUtc(path):O} {(File.Exists(path) ? Checksum(path) : "")}"),
    ];

    /// <summary>Copies the files as they are at this moment, which is what SIGKILL would leave. The log is shared, since a migration does not change its records.</summary>
    public DataCopy CrashImage()
    {
        var image = new DataCopy(flags);
        Directory.CreateDirectory(image.Root);
        Directory.CreateSymbolicLink(image.Migration.Log, Migration.Log);
        foreach (var directory in Directory.GetDirectories(Root, "*", SearchOption.AllDirectories).Where(directory => directory != Migration.Log))
        {
            var target = Directory.CreateDirectory(Path.Combine(image.Root, Path.GetRelativePath(Root, directory))).FullName;
            foreach (var file in Directory.GetFiles(directory))
            {
                try
                {
                    File.Copy(file, Path.Combine(target, Path.GetFileName(file)));
                }
                catch (FileNotFoundException)
                {
                    // RocksDB has just compacted it away in the store that is being built.
                }
            }
        }

        return image;
    }

    /// <summary>The SHA-256 of every key and value in the store.</summary>
    public string StoreDigest()
    {
        using var store = new RocksStore(new RocksStoreOptions { Directory = Migration.Store, ReadOnly = true });
        using var snapshot = store.Snapshot();
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (var family in Enum.GetValues<Family>())
        {
            using var cursor = snapshot.ScanOnce(family);
            while (cursor.MoveNext())
            {
                hash.AppendData([(byte)family, .. cursor.Key, .. cursor.Value]);
            }
        }

        return Convert.ToHexString(hash.GetHashAndReset());
    }

    /// <summary>Starts a server in this process, with the flags of <see cref="Server"/>. That costs a fraction of a process start.</summary>
    public async Task<RunningServer> StartHost(CancellationToken cancellationToken)
    {
        var settings = new Dictionary<string, string>
        {
            ["name"] = TestSupport.Server.Name,
            ["data-dir"] = Root,
            ["listen-client-urls"] = Server.Address,
            ["advertise-client-urls"] = Server.Address,
            ["log-level"] = "error",
        };
        for (var i = 0; i < flags.Length; i++)
        {
            var parts = flags[i].TrimStart('-').Split('=', 2);
            settings[parts[0]] = parts is [_, var value] ? value : flags[++i];
        }

        var host = await Granary.Server.GranaryHost.StartAsync(settings, cancellationToken);
        return new RunningServer(Server.Address, host.DisposeAsync);
    }

    /// <summary>Starts the program under test.</summary>
    public async Task<RunningServer> StartProcess(CancellationToken cancellationToken)
    {
        await Server.StartAgain(cancellationToken);
        return new RunningServer(Server.Address, async () => Assert.Equal(0, await Server.Stop(cancellationToken)));
    }

    public ValueTask DisposeAsync() => Server.DisposeAsync();

    // Not SHA-256, which would spend most of a test's time on preallocated log segments.
    private static string Checksum(string path)
    {
        using var file = File.OpenRead(path);
        var hash = new XxHash128();
        var block = new byte[64 << 10];
        while (file.Read(block) is > 0 and var length)
        {
            hash.Append(block.AsSpan(0, length));
        }

        return Convert.ToHexString(hash.GetCurrentHash());
    }
}
