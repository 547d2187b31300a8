using System.Collections.Concurrent;
using System.Security.Cryptography;
using Google.Protobuf;
using Granary.Backup.Format;
using Granary.Backup.Histories;
using Granary.Backup.Targets;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Records;

namespace Granary.Backup.Restoring;

/// <summary>Reads and checks the objects at a backup location, which a server may be writing to. It changes nothing there.</summary>
/// <param name="url">The location.</param>
/// <param name="keys">The keys that objects may be encrypted with.</param>
public sealed class BackupReader(BackupUrl url, IReadOnlyList<BackupKey> keys) : IDisposable
{
    // Most change files are tiny, so reading them one by one would be bound by the latency of requests.
    private const int ReadAhead = 8;
    private const int CopyBytes = 1 << 20;
    private const int NamedObjects = 10;

    private readonly IBackupTarget _target = url.Open();

    // The key of each object that has been read.
    private readonly ConcurrentDictionary<BackupObject, ulong?> _keyIds = new();

    /// <summary>Whether an unencrypted object counts as damaged. Only encryption proves that a holder of the key wrote it.</summary>
    public bool RequiresEncryption { get; init; } = keys.Count > 0;

    public IReadOnlyList<BackupKey> Keys => keys;

    /// <summary>The unencrypted objects that have been accepted although there is a key, newest first.</summary>
    public IReadOnlyList<BackupObject> AcceptedUnencrypted() => keys.Count == 0 || RequiresEncryption ? [] :
    [
        .. _keyIds.Where(static read => read.Value == BackupKey.NoKeyId).Select(static read => read.Key)
            .OrderByDescending(static one => one.Index),
    ];

    /// <summary>The warning about <see cref="AcceptedUnencrypted"/>, if there are any.</summary>
    public IEnumerable<string> Warnings()
    {
        if (AcceptedUnencrypted() is { Count: > 0 } objects)
        {
            yield return "these objects are NOT ENCRYPTED, so anyone with write access to the location could have written them, "
                + "including their users and roles:"
                + string.Concat(objects.Take(NamedObjects).Select(static one => $"\n  {one.Name}"))
                + (objects.Count > NamedObjects ? $"\n  ... {objects.Count} in all; `granary backup verify --json` names them" : "");
        }
    }

    /// <summary>Which key protects which objects of a history, from a sample of their headers.</summary>
    public IReadOnlyList<KeySpan> SampleKeys(History history, CancellationToken cancellationToken) =>
        KeySpan.Sample(_target, history.Objects, cancellationToken);

    /// <summary>Which key protects which objects of a history that has been read completely.</summary>
    public IReadOnlyList<KeySpan> KeysRead(History history) => KeySpan.Of(history.Objects, _keyIds);

    /// <summary>Returns the IDs of the leaders that have written to the location, in ascending order. It reads no object.</summary>
    public IReadOnlyList<ulong> ListLeaders(CancellationToken cancellationToken) =>
        [.. Catalog.List(_target, "", cancellationToken).Objects.Select(static one => one.LeaderId).Distinct().Order()];

    /// <summary>Returns the newest object of each leader of a cluster, as its manifest names it. It lists no other object.</summary>
    public IReadOnlyList<BackupObject> LastUploadsOf(ulong clusterId, CancellationToken cancellationToken)
    {
        var names = Catalog.List(_target, Manifest.FolderOf(clusterId), cancellationToken).Manifests;
        var manifests = names.Select(name => Catalog.ReadManifest(_target, name, problems: [], cancellationToken)).OfType<Manifest>();
        return [.. manifests.Select(static manifest => manifest.Newest)];
    }

    /// <summary>Returns the highest revision of any history, which no restored store may use again.</summary>
    public long HighestRevision(CancellationToken cancellationToken) =>
        Catalog.List(_target, "", cancellationToken).Objects.Select(static one => one.Revision).DefaultIfEmpty().Max();

    /// <summary>Lists the histories of all clusters, and the manifests that are damaged.</summary>
    /// <exception cref="BackupException">The location holds no backup.</exception>
    public (IReadOnlyList<History> Histories, IReadOnlyList<BackupProblem> Problems) List(CancellationToken cancellationToken)
    {
        var (objects, names) = Catalog.List(_target, "", cancellationToken);
        var problems = new List<BackupProblem>();
        var manifests = names.Select(name => Catalog.ReadManifest(_target, name, problems, cancellationToken)).OfType<Manifest>().ToList();
        var catalogs = Catalog.ByCluster(objects, manifests);
        if (catalogs.SelectMany(static catalog => catalog.Histories).Any(static history => MissingObjects.Of(history).Count > 0))
        {
            // A listing is not atomic, and may lack objects that were added while it ran. A second one has all that are older than what was seen.
            var relisted = Catalog.List(_target, "", cancellationToken).Objects;
            catalogs = catalogs.ConvertAll(catalog => catalog.WithObjectsOf(relisted));
        }

        var histories = catalogs.SelectMany(static catalog => catalog.Histories)
            .OrderBy(static history => history.Objects is [.., var newest] ? newest.Time : default).ToList();
        return histories.Count > 0 ? (histories, problems) : throw new BackupException($"{url} holds no backup: pass the URL that the server has as --backup-url");
    }

    /// <summary>Reads a base as a snapshot file, and checks its hash.</summary>
    /// <param name="snapshot">The base.</param>
    /// <param name="target">Receives the file.</param>
    /// <param name="progress">Called with the stored bytes that were read since the previous call.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    /// <exception cref="BackupDamagedException">The object is damaged.</exception>
    public void ReadBase(BackupObject snapshot, Stream target, Action<long> progress, CancellationToken cancellationToken) => Read(snapshot, source =>
    {
        if (snapshot.IsEncryptedBase)
        {
            ReadFrames(source, snapshot, (content, stored) => Take(content.Span, stored));
            return;
        }

        Admit(snapshot, BackupKey.NoKeyId);
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var buffer = new byte[CopyBytes];
        for (var left = snapshot.Bytes - SHA256.HashSizeInBytes; left > 0 && source.Read(buffer, 0, (int)Math.Min(left, buffer.Length)) is > 0 and var read; left -= read)
        {
            hash.AppendData(buffer, 0, read);
            Take(buffer.AsSpan(0, read), read);
        }

        var rest = buffer.AsSpan(0, source.ReadAtLeast(buffer, buffer.Length, throwOnEndOfStream: false));
        Take(rest.SequenceEqual(hash.GetHashAndReset()) ? rest : throw new InvalidDataException("it is truncated, or does not match the SHA-256 at its end"), rest.Length);

        void Take(ReadOnlySpan<byte> content, int stored)
        {
            cancellationToken.ThrowIfCancellationRequested();
            target.Write(content);
            progress(stored);
        }
    }, cancellationToken);

    /// <summary>Reads change files in order, a few of them ahead. Each result decodes its file when it is enumerated, and throws <see cref="BackupDamagedException"/> then.</summary>
    public IEnumerable<(BackupObject File, IEnumerable<BackupRecord> Records)> ReadChanges(IEnumerable<BackupObject> files, CancellationToken cancellationToken)
    {
        using var abandoned = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var token = abandoned.Token;
        var reading = new Queue<(BackupObject File, Task<ByteWriter> Content)>();
        var spare = new Stack<ByteWriter>();
        using var next = files.GetEnumerator();
        try
        {
            while (true)
            {
                while (reading.Count < ReadAhead && next.MoveNext())
                {
                    var (file, buffer) = (next.Current, spare.TryPop(out var used) ? used : new ByteWriter());
                    reading.Enqueue((file, Task.Factory.StartNew(() => ReadContent(file, buffer, token), token, TaskCreationOptions.LongRunning, TaskScheduler.Default)));
                }

                if (!reading.TryDequeue(out var first))
                {
                    yield break;
                }

                cancellationToken.ThrowIfCancellationRequested();
                yield return (first.File, Decode(first.File, first.Content));
                if (first.Content.IsCompletedSuccessfully)
                {
                    spare.Push(first.Content.Result);
                }
            }
        }
        finally
        {
            abandoned.Cancel();
        }
    }

    public void Dispose() => _target.Dispose();

    private static IEnumerable<BackupRecord> Decode(BackupObject file, Task<ByteWriter> reading)
    {
        var rest = reading.GetAwaiter().GetResult().WrittenMemory;
        var record = new BackupRecord { Index = file.IndexBefore, Revision = file.RevisionBefore };
        while (!rest.IsEmpty)
        {
            yield return record = DecodeNext(file, record, ref rest);
        }

        if (record.Index != file.Index || record.Revision != file.Revision)
        {
            throw new BackupDamagedException(file, "is damaged: it does not end at the log index and revision in its name");
        }
    }

    private static BackupRecord DecodeNext(BackupObject file, in BackupRecord before, ref ReadOnlyMemory<byte> rest)
    {
        try
        {
            var reader = new ByteReader(rest.Span);
            var timed = TimedRecord.Read(ref reader);
            var record = LogRecord.Decode(timed.Bytes);
            rest = rest[^reader.Rest.Length..];
            var expected = record switch
            {
                CommitsRecord batch => before.Revision + batch.Commits.Count,
                RevisionBumpRecord bump => Math.Max(before.Revision, bump.Revision),
                _ => before.Revision,
            };
            return timed.Revision == expected
                ? new BackupRecord(before.Index + 1, timed.Revision, DateTimeOffset.FromUnixTimeMilliseconds(timed.UnixMilliseconds), record, timed.Bytes.Length)
                : throw new InvalidDataException($"revision {timed.Revision} does not follow revision {before.Revision}");
        }
        catch (Exception exception) when (exception is InvalidDataException or InvalidProtocolBufferException or ArgumentOutOfRangeException)
        {
            throw new BackupDamagedException(file, $"is damaged, or was written by a newer release: {exception.Message}");
        }
    }

    private ByteWriter ReadContent(BackupObject file, ByteWriter content, CancellationToken cancellationToken)
    {
        content.Clear();
        Read(file, source => ReadFrames(source, file, (frame, _) => content.Bytes(frame.Span)), cancellationToken);
        return content;
    }

    // The header decides, because an object whose name says that it is encrypted may have no key.
    private void ReadFrames(Stream source, BackupObject one, Action<ReadOnlyMemory<byte>, int> take)
    {
        var header = FrameReader.ReadHeader(source);
        Admit(one, FrameProtection.KeyIdOf(header, one.Name));
        FrameReader.Read(source, header, one.Name, keys, take);
    }

    private void Admit(BackupObject one, ulong keyId)
    {
        _keyIds[one] = keyId;
        if (RequiresEncryption && keyId == BackupKey.NoKeyId)
        {
            throw new BackupDamagedException(
                one, "is not encrypted, so anyone could have written it. If the server had no key then, add --require-encryption=false");
        }
    }

    private void Read(BackupObject one, Action<Stream> read, CancellationToken cancellationToken)
    {
        try
        {
            using var source = _target.Read(one.Name, cancellationToken);
            read(source);
        }
        catch (FileNotFoundException)
        {
            throw new BackupDamagedException(one, "is missing");
        }
        catch (InvalidDataException exception)
        {
            throw new BackupDamagedException(one, $"is damaged: {exception.Message}");
        }
    }
}
