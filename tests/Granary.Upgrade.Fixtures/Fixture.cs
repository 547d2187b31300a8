using System.Formats.Tar;
using System.Globalization;
using System.IO.Compression;

namespace Granary.Upgrade.Fixtures;

/// <summary>
/// Data that a released build wrote (<c>NAME.tar.zst</c>) and the content that this build served from it (<c>NAME.txt</c>). The archive holds the data
/// directory as <c>data</c> and, for the postgres engine, a dump of the database. That of a Raft cluster holds a directory for each
/// member instead, and that of a backup its objects.
/// </summary>
/// <param name="Release">The folder, <c>format-N-COMMIT</c>.</param>
/// <param name="Name">One of the constants of this type.</param>
public sealed record Fixture(string Release, string Name)
{
    public const string Stopped = "stopped";
    public const string Killed = "killed";
    public const string Authenticated = "authenticated";
    public const string Blobs = "blobs";
    public const string Subscriptions = "subscriptions";
    public const string Postgres = "postgres";
    public const string Raft = "raft";
    public const string Witness = "witness";
    public const string Stores = "stores";
    public const string Tenant = "tenant";
    public const string Application = "application";
    public const string WebApplication = "web-application";
    public const string Indexes = "indexes";
    public const string Handles = "handles";
    public const string HostedHandles = "hosted-handles";
    public const string MoveRehearsed = "move-rehearsed";
    public const string MoveStarted = "move-started";
    public const string MoveFinished = "move-finished";
    public const string MovedBack = "moved-back";
    public const string Handlers = "handlers";
    public const string Scheduled = "scheduled";
    public const string Expiries = "expiries";
    public const string CompoundIndexes = "compound-indexes";
    public const string Shapes = "shapes";
    public const string Secret = "secret";
    public const string Backup = "backup";
    public const string EncryptedBackup = "encrypted-backup";

    public const string DumpFile = "postgres.sql";

    private const string ArchiveExtension = ".tar.zst";

    public static string Root => Path.Combine(Repository.Root, "tests", "Granary.Upgrade.Tests", "Fixtures");

    public static IReadOnlyList<Fixture> All =>
    [
        .. Directory.GetFiles(Root, "*" + ArchiveExtension, SearchOption.AllDirectories).Order(StringComparer.Ordinal)
            .Select(static path => new Fixture(Path.GetFileName(Path.GetDirectoryName(path))!, Path.GetFileName(path)[..^ArchiveExtension.Length])),
    ];

    public byte Format => byte.Parse(Release.Split('-')[1], CultureInfo.InvariantCulture);

    private string ArchivePath => Path.Combine(Root, Release, Name + ArchiveExtension);

    private string ContentPath => Path.Combine(Root, Release, Name + ".txt");

    /// <summary>The lines that <see cref="Content"/> read from the released build.</summary>
    public string[] ExpectedContent() => File.ReadAllLines(ContentPath);

    public void ExtractTo(string directory)
    {
        using var archive = new TarReader(new ZstandardStream(File.OpenRead(ArchivePath), CompressionMode.Decompress));
        while (archive.GetNextEntry() is { } entry)
        {
            SparseFile.Write(Path.Combine(directory, entry.Name), entry.DataStream ?? Stream.Null);
        }
    }

    public void Save(string directory, IEnumerable<string> content)
    {
        Directory.CreateDirectory(Path.Combine(Root, Release));
        File.WriteAllLines(ContentPath, content);
        using var archive = new TarWriter(new ZstandardStream(File.Create(ArchivePath), CompressionLevel.SmallestSize));
        var files = Directory.GetFiles(directory, "*", SearchOption.AllDirectories);

        // RocksDB's text logs are not data, and describe the machine.
        foreach (var path in files.Where(static path => Path.GetFileName(path).Split('.')[0] != "LOG").Order(StringComparer.Ordinal))
        {
            using var file = File.OpenRead(path);
            archive.WriteEntry(new UstarTarEntry(TarEntryType.RegularFile, Path.GetRelativePath(directory, path)) { DataStream = file });
        }
    }
}
