using Google.Protobuf;
using Granary.Files;
using Granary.Platform;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Snapshots;

/// <summary>
/// A received copy of a replica, in a file of chunks. The store is replaced only from a complete file, which is deleted afterwards, so a crash at any point
/// leaves the member with the old state or the new one.
/// </summary>
internal sealed class SnapshotSpool
{
    private readonly Lock _gate = new();
    private readonly string _path;
    private RecordIndex? _lastRecord;

    public SnapshotSpool(string path)
    {
        _path = path;
        File.Delete(PartialPath);
        try
        {
            _lastRecord = File.Exists(path) ? new RecordIndex(Read(File.OpenRead(path)).First().LastRecord) : null;
        }
        catch (InvalidDataException)
        {
            File.Delete(path);
        }
    }

    /// <summary>The last record in the complete file; null if there is none.</summary>
    public RecordIndex? LastRecord
    {
        get
        {
            lock (_gate)
            {
                return _lastRecord;
            }
        }
    }

    private string PartialPath => _path + ".part";

    public static bool IsIntact(Chunk chunk) => Crc32C.Compute(chunk.Data.Span) == chunk.Crc32C;

    /// <summary>Writes chunks, the last of which is empty, and makes them the complete file. If the sequence ends early, nothing changes.</summary>
    public async Task<bool> Write(IAsyncEnumerable<Chunk> chunks)
    {
        try
        {
            await using var file = PrivateFiles.Open(PartialPath, new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write, Share = FileShare.Read | FileShare.Delete });
            await foreach (var chunk in chunks)
            {
                chunk.WriteDelimitedTo(file);
                if (chunk.Data.IsEmpty)
                {
                    await Task.Factory.StartNew(
                        () => Complete(file, new RecordIndex(chunk.LastRecord)),
                        CancellationToken.None,
                        TaskCreationOptions.LongRunning,
                        TaskScheduler.Default);
                    return true;
                }
            }

            return false;
        }
        finally
        {
            File.Delete(PartialPath);
        }
    }

    /// <summary>Passes the complete file, if there is one, to a consumer. It is then deleted, unless a newer one has replaced it.</summary>
    /// <exception cref="InvalidDataException">The file is damaged. It has been deleted.</exception>
    public void Consume(Action<RecordIndex, IEnumerable<byte[]>> consume)
    {
        RecordIndex lastRecord;
        FileStream file;
        lock (_gate)
        {
            if (_lastRecord is null)
            {
                return;
            }

            lastRecord = _lastRecord.Value;
            file = File.Open(_path, FileMode.Open, FileAccess.Read, FileShare.Read | FileShare.Delete);
        }

        using (file)
        {
            try
            {
                consume(lastRecord, Read(file).Select(static chunk => chunk.Data.ToByteArray()));
            }
            catch (InvalidDataException)
            {
                Delete(lastRecord);
                throw;
            }
        }

        Delete(lastRecord);
    }

    private static IEnumerable<Chunk> Read(FileStream file)
    {
        using (file)
        {
            while (ReadChunk(file) is { Data.IsEmpty: false } chunk)
            {
                yield return chunk;
            }
        }
    }

    private static Chunk ReadChunk(FileStream file)
    {
        try
        {
            return Chunk.Parser.ParseDelimitedFrom(file) is var chunk && IsIntact(chunk) ? chunk : throw new InvalidDataException($"{file.Name} has a wrong checksum");
        }
        catch (InvalidProtocolBufferException exception)
        {
            throw new InvalidDataException($"{file.Name} is damaged", exception);
        }
    }

    private void Complete(FileStream file, RecordIndex lastRecord)
    {
        // The long flush comes first, outside the lock.
        DurableFiles.Flush(file);
        lock (_gate)
        {
            DurableFiles.Replace(_path, file);
            _lastRecord = lastRecord;
        }
    }

    private void Delete(RecordIndex lastRecord)
    {
        lock (_gate)
        {
            if (_lastRecord == lastRecord)
            {
                File.Delete(_path);
                _lastRecord = null;
            }
        }
    }
}
