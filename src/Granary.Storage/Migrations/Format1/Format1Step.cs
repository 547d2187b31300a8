using Google.Protobuf;
using Granary.Storage.Copies;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Storage.Migrations.Format1;

/// <summary>
/// Migrates format 1 the way a snapshot is restored: it loads the versions that were current at the compacted revision, then every change since.
/// Bulk deletions and a physical compaction that were in progress are complete in the copy.
/// </summary>
internal sealed class Format1Step : IMigrationStep
{
    private const int EntriesPerReport = 1024;

    public byte Format => 1;

    public void Copy(IStoreSnapshot source, IStore target, Action<long> progress)
    {
        var old = new Format1Store(source);
        using var filler = new StoreFiller(target);
        var unwritten = 0;
        foreach (var lease in old.Leases())
        {
            filler.AddLease(lease.Id, lease.TtlSeconds);
            WriteIfFull();
        }

        foreach (var kind in (byte[])[AuthRecords.User, AuthRecords.Role])
        {
            foreach (var (name, message) in AuthRecords.Read(source, kind))
            {
                filler.AddAuth(kind, name, message);
                WriteIfFull();
            }
        }

        var compacted = old.State.CompactedRevision;
        foreach (var (version, end) in compacted > 0 ? old.Versions() : [])
        {
            // Later versions come with their events, below.
            if (version.ModRevision < compacted && end > compacted)
            {
                filler.AddKeyValue(KeyValueWire.Of(version));
            }

            WriteIfFull();
        }

        foreach (var (revision, version) in old.Changes())
        {
            filler.AddChange(revision, KeyValueWire.Of(version), compacted);
            WriteIfFull();
        }

        var (isAuthEnabled, authRevision) = old.ReadAuthState();
        filler.Complete(isAuthEnabled, authRevision, old.State);

        void WriteIfFull()
        {
            if (++unwritten == EntriesPerReport || filler.IsFull)
            {
                filler.Write();
                progress(unwritten);
                unwritten = 0;
            }
        }
    }

    public void Verify(IStoreSnapshot source, IStore target, Action<long> progress)
    {
        var check = ReplicaCheck.Run(target, progress, CancellationToken.None);
        if (check.Found > 0)
        {
            throw new InvalidDataException($"the copy is inconsistent: {check.Findings[0]}");
        }

        var old = new Format1Store(source);
        using var copy = target.Snapshot();
        using var copied = copy.ScanOnce(Family.Latest);
        long keys = 0;
        long superseded = 0;
        long scanned = 0;

        // The copy was built from the events; this compares it with the two families that reads were served from.
        foreach (var (version, end) in old.Versions())
        {
            if (end == Format1Store.NotSuperseded)
            {
                keys++;
                if (!copied.MoveNext() || !KeyValueCodec.Read(LatestEntry.KeyValueOf(copied.Value), ByteString.CopyFrom(copied.Key)).Equals(version))
                {
                    throw new InvalidDataException($"the copy differs from the old store at the key with mod revision {version.ModRevision}");
                }
            }
            else if (end > old.State.CompactedRevision)
            {
                superseded++;
            }

            if (++scanned % EntriesPerReport == 0)
            {
                progress(EntriesPerReport);
            }
        }

        RequireEqual(keys, check.Keys, "keys");
        RequireEqual(superseded, check.Superseded, "superseded versions");
        RequireEqual(old.Leases().LongCount(), check.Leases, "leases");
    }

    public LogRecord DecodeRecord(ReadOnlySpan<byte> bytes) => Format1Records.Decode(bytes);

    private static void RequireEqual(long old, long copied, string what)
    {
        if (old != copied)
        {
            throw new InvalidDataException($"the old store has {old} {what}, but the copy has {copied}");
        }
    }
}
