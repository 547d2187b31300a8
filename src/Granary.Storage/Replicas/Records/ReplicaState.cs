using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Keys;
using Granary.Mvcc.Limits;
using Granary.Protos;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Deletions;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas.Records;

/// <summary>The replica-wide state at one applied index. It is written in the same batch as the data.</summary>
/// <param name="AppliedIndex">Index of the last record that made this state.</param>
/// <param name="Term">Term of the leader that wrote it.</param>
/// <param name="Revision">Revision of the last commit; 1 when there was none.</param>
/// <param name="CompactedRevision">Reads below it are refused; -1 before the first compaction.</param>
/// <param name="ClusterId">Identity of the cluster, 0 until founded.</param>
/// <param name="MemberId">Identity of this member, 0 until founded.</param>
/// <param name="Ranges">The range map, null until founded.</param>
/// <param name="Alarms">The active alarms, in the order in which they were raised.</param>
public sealed record ReplicaState(
    long AppliedIndex,
    long Term,
    long Revision,
    long CompactedRevision,
    ulong ClusterId,
    ulong MemberId,
    RangeMap? Ranges,
    IReadOnlyList<AlarmMember> Alarms)
{
    public static readonly ReplicaState Initial = new(0, 0, 1, -1, 0, 0, null, []);

    /// <summary>The bulk deletions that are visible but unfinished, in revision order.</summary>
    internal IReadOnlyList<DeferredBulkDeletion> BulkDeletions { get; init; } = [];

    /// <summary>Users, roles and whether authentication is on.</summary>
    public AuthState Auth { get; init; } = AuthState.Initial;

    /// <summary>The quotas of prefixes and the request rates of users.</summary>
    public LimitSet Limits { get; init; } = LimitSet.Empty;

    /// <summary>From <see cref="StoreFormat.Current"/> to <see cref="StoreFormat.Newest"/>. It never falls.</summary>
    public byte Format { get; init; } = StoreFormat.Current;

    /// <summary>The leader that wrote the last record; 0 if there was none. With the applied index, it identifies the log that this state belongs to.</summary>
    public ulong LeaderId { get; init; }

    /// <summary>This member's peer URLs; null to use the configured ones.</summary>
    public IReadOnlyList<string>? PeerUrls { get; init; }

    /// <summary>Whether the store was restored, so that its source may have used the same revisions for other changes.</summary>
    public bool IsRestored { get; init; }

    internal static ReadOnlySpan<byte> StateKey => "state"u8;

    private static ReadOnlySpan<byte> RangesKey => "ranges"u8;

    internal static ReadOnlySpan<byte> RestoredKey => "restored"u8;

    private static ReadOnlySpan<byte> AlarmsKey => "alarms"u8;

    private static ReadOnlySpan<byte> PeerUrlsKey => "peer urls"u8;

    /// <summary>Whether an alarm of this kind is active on any member.</summary>
    public bool HasAlarm(AlarmType kind)
    {
        foreach (var alarm in Alarms)
        {
            if (alarm.Alarm == kind)
            {
                return true;
            }
        }

        return false;
    }

    internal ReplicaState WithFormat(byte minimum) => Format < minimum ? this with { Format = minimum } : this;

    internal static ReplicaState Load(IStoreSnapshot snapshot)
    {
        var ranges = snapshot.Read(Family.Meta, RangesKey, 0, static (value, _) => RangeMapCodec.ReadStored(value));
        var alarms = snapshot.Read(Family.Meta, AlarmsKey, 0, static (value, _) => AlarmResponse.Parser.ParseFrom(value))?.Alarms.ToArray() ?? [];
        var peerUrls = snapshot.Read(Family.Meta, PeerUrlsKey, 0, static (value, _) => MemberUpdateRequest.Parser.ParseFrom(value));
        var isRestored = snapshot.Read(Family.Meta, RestoredKey, 0, static (value, _) => value.ToArray()) is not null;
        return snapshot.Read(Family.Meta, StateKey, (ranges, alarms, isRestored), static (value, known) =>
        {
            var reader = new ByteReader(value);
            var format = reader.Byte();
            if (format == StoreFormat.Unfinished)
            {
                throw new InvalidDataException(
                    "the store was left by an interrupted restore: remove the directory, then restore or import again");
            }

            if (format is < StoreFormat.Current or > StoreFormat.Newest)
            {
                throw new InvalidDataException(
                    $"the store has format {format}, but this release reads formats {StoreFormat.Current} to {StoreFormat.Newest}: " +
                    "save a snapshot with the release that wrote it, and restore that snapshot");
            }

            return new ReplicaState(
                reader.Varint(), reader.Varint(), reader.Varint(), reader.Varint(), (ulong)reader.Varint(), (ulong)reader.Varint(),
                known.ranges, known.alarms)
            {
                LeaderId = (ulong)reader.Varint(),
                Format = format,
                IsRestored = known.isRestored,
            };
        }) is { } state
            ? state with
            {
                BulkDeletions = DeferredBulkDeletion.Load(snapshot),
                PeerUrls = peerUrls?.PeerURLs,
                Auth = AuthRecords.Load(snapshot),
                Limits = StoredLimits.Load(snapshot),
            }
            : Initial;
    }

    internal static bool IsUnfinished(IStoreSnapshot snapshot) =>
        snapshot.Read(Family.Meta, StateKey, 0, static (value, _) => value.ToArray()) is [StoreFormat.Unfinished, ..];

    /// <summary>Removes the unfinished marker, which makes the store an empty one.</summary>
    internal static void StoreInitial(IStoreBatch batch) => batch.Delete(Family.Meta, StateKey);

    /// <summary>Marks a store as unfinished, so that it cannot be opened until a state is stored.</summary>
    internal static void StoreUnfinished(IStoreBatch batch) => batch.Put(Family.Meta, StateKey, [StoreFormat.Unfinished]);

    internal void Store(IStoreBatch batch, ByteWriter scratch, bool withRanges, bool withMembers)
    {
        scratch.Clear();
        scratch.Byte(Format);
        scratch.Varint(AppliedIndex);
        scratch.Varint(Term);
        scratch.Varint(Revision);
        scratch.Varint(CompactedRevision);
        scratch.Varint((long)ClusterId);
        scratch.Varint((long)MemberId);
        scratch.Varint((long)LeaderId);
        batch.Put(Family.Meta, StateKey, scratch.Written);
        if (withRanges && Ranges is not null)
        {
            scratch.Clear();
            RangeMapCodec.WriteStored(scratch, Ranges);
            batch.Put(Family.Meta, RangesKey, scratch.Written);
        }

        if (withMembers)
        {
            batch.Put(Family.Meta, AlarmsKey, new AlarmResponse { Alarms = { Alarms } }.ToByteArray());
            if (IsRestored)
            {
                batch.Put(Family.Meta, RestoredKey, [1]);
            }

            if (PeerUrls is not null)
            {
                batch.Put(Family.Meta, PeerUrlsKey, new MemberUpdateRequest { PeerURLs = { PeerUrls } }.ToByteArray());
            }
        }
    }
}
