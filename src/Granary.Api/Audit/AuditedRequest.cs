using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Mvcc.Limits;
using Granary.Protos;
using Granary.Protos.Admin;
using Granary.Protos.Concurrency;

namespace Granary.Api.Audit;

/// <summary>
/// Selects what the audit log records of a request: the ranges that it reads and writes, leases, and the names of users and roles. Anything not listed here
/// is omitted, so a value, a password or a hash is never logged.
/// </summary>
internal static class AuditedRequest
{
    private const int MaxBytes = 512;
    private const int MaxRanges = 128;

    /// <summary>Whether a request may change something.</summary>
    public static bool MayWrite(IMessage request) => request switch
    {
        TxnRequest txn => Writes(txn.AsEtcd),
        PutRequest or DeleteRangeRequest or CompactionRequest or LeaseGrantRequest or LeaseRevokeRequest => true,
        LockRequest or UnlockRequest or CampaignRequest or ProclaimRequest or ResignRequest => true,
        AlarmRequest alarm => alarm.Action != AlarmRequest.Types.AlarmAction.Get,
        DefragmentRequest or MoveLeaderRequest or DowngradeRequest or SnapshotRequest => true,
        MemberAddRequest or MemberRemoveRequest or MemberUpdateRequest or MemberPromoteRequest => true,
        AuthEnableRequest or AuthDisableRequest or AuthenticateRequest => true,
        AuthUserAddRequest or AuthUserDeleteRequest or AuthUserChangePasswordRequest or AuthUserGrantRoleRequest or AuthUserRevokeRoleRequest => true,
        AuthRoleAddRequest or AuthRoleDeleteRequest or AuthRoleGrantPermissionRequest or AuthRoleRevokePermissionRequest => true,
        RangeSplitRequest or RangeMergeRequest or LimitSetRequest or LimitRemoveRequest or SubscriptionSkipRequest => true,
        RevisionBumpRequest => true,
        _ => AuditedStoreRequest.MayWrite(request),
    };

    public static void Write(Utf8JsonWriter json, IMessage request)
    {
        switch (request)
        {
            case TxnRequest txn:
                var ranges = RequestKeys.Of(txn).ToLookup(static range => range.IsWrite, static range => (range.Keys.Start, range.Keys.End));
                WriteRanges(json, "reads", [.. ranges[false]]);
                WriteRanges(json, "writes", [.. ranges[true]]);
                break;
            case RangeRequest range:
                WriteRanges(json, "reads", [(range.Key, range.RangeEnd)]);
                break;
            case PutRequest put:
                WriteRanges(json, "writes", [(put.Key, ByteString.Empty)]);
                WriteNumber(json, "lease", put.Lease);
                break;
            case DeleteRangeRequest delete:
                WriteRanges(json, "writes", [(delete.Key, delete.RangeEnd)]);
                break;
            case CompactionRequest compaction:
                WriteNumber(json, "revision", compaction.Revision);
                break;
            case LeaseGrantRequest grant:
                WriteNumber(json, "lease", grant.ID);
                WriteNumber(json, "ttl", grant.TTL);
                break;
            case LeaseRevokeRequest revoke:
                WriteNumber(json, "lease", revoke.ID);
                break;
            case LeaseTimeToLiveRequest left:
                WriteNumber(json, "lease", left.ID);
                break;
            case LockRequest @lock:
                WriteRanges(json, "writes", [(@lock.Name, ByteString.Empty)]);
                WriteNumber(json, "lease", @lock.Lease);
                break;
            case UnlockRequest unlock:
                WriteRanges(json, "writes", [(unlock.Key, ByteString.Empty)]);
                break;
            case CampaignRequest campaign:
                WriteRanges(json, "writes", [(campaign.Name, ByteString.Empty)]);
                WriteNumber(json, "lease", campaign.Lease);
                break;
            case ProclaimRequest proclaim:
                WriteRanges(json, "writes", [(proclaim.Leader?.Key ?? ByteString.Empty, ByteString.Empty)]);
                break;
            case ResignRequest resign:
                WriteRanges(json, "writes", [(resign.Leader?.Key ?? ByteString.Empty, ByteString.Empty)]);
                break;
            case LeaderRequest leader:
                WriteRanges(json, "reads", [(leader.Name, ByteString.Empty)]);
                break;
            case AlarmRequest alarm:
                json.WriteString("action", $"{alarm.Action} {alarm.Alarm}");
                break;
            case AuthUserAddRequest add:
                json.WriteString("of", Short(add.Name));
                break;
            case AuthUserGetRequest get:
                json.WriteString("of", Short(get.Name));
                break;
            case AuthUserDeleteRequest delete:
                json.WriteString("of", Short(delete.Name));
                break;
            case AuthUserChangePasswordRequest change:
                json.WriteString("of", Short(change.Name));
                break;
            case AuthUserGrantRoleRequest grant:
                json.WriteString("of", Short(grant.User));
                json.WriteString("role", Short(grant.Role));
                break;
            case AuthUserRevokeRoleRequest revoke:
                json.WriteString("of", Short(revoke.Name));
                json.WriteString("role", Short(revoke.Role));
                break;
            case AuthRoleAddRequest add:
                json.WriteString("role", Short(add.Name));
                break;
            case AuthRoleGetRequest get:
                json.WriteString("role", Short(get.Role));
                break;
            case AuthRoleDeleteRequest delete:
                json.WriteString("role", Short(delete.Role));
                break;
            case AuthRoleGrantPermissionRequest grant:
                json.WriteString("role", Short(grant.Name));
                if (grant.Perm is { } permission)
                {
                    json.WriteString("permission", permission.PermType.ToString());
                    WriteRanges(json, "ranges", [(permission.Key, permission.RangeEnd)]);
                }

                break;
            case AuthRoleRevokePermissionRequest revoke:
                json.WriteString("role", Short(revoke.Role));
                WriteRanges(json, "ranges", [(revoke.Key, revoke.RangeEnd)]);
                break;
            case RangeSplitRequest split:
                json.WriteString("key", Text(split.Key));
                break;
            case RangeMergeRequest merge:
                json.WriteString("key", Text(merge.Key));
                break;
            case LimitSetRequest { Limit: { } limit }:
                WriteLimit(json, limit);
                break;
            case SubscriptionSkipRequest skip:
                json.WriteString("subscriber", Text(skip.Subscriber));
                json.WriteString("subscription", Short(skip.Id));
                WriteNumber(json, "revision", skip.Revision);
                break;
            case RevisionBumpRequest bump:
                WriteNumber(json, "revision", bump.Revision);
                break;
            case LimitRemoveRequest remove:
                WriteLimit(json, LimitRules.SubjectOf(remove));
                break;
            default:
                AuditedStoreRequest.Write(json, request);
                break;
        }
    }

    private static void WriteLimit(Utf8JsonWriter json, Limit limit)
    {
        json.WriteString(limit.HasUser ? "of" : "prefix", limit.HasUser ? Short(limit.User) : Text(limit.Prefix));
        WriteNumber(json, "max bytes", limit.MaxBytes);
        WriteNumber(json, "max keys", limit.MaxKeys);
        WriteNumber(json, "max requests per second", limit.MaxRequestsPerSecond);
    }

    private static bool Writes(TxnRequest txn)
    {
        foreach (var op in txn.Success.Concat(txn.Failure))
        {
            if (op.RequestCase is RequestOp.RequestOneofCase.RequestPut or RequestOp.RequestOneofCase.RequestDeleteRange
                || (op.RequestCase == RequestOp.RequestOneofCase.RequestTxn && Writes(op.RequestTxn)))
            {
                return true;
            }
        }

        return false;
    }

    private static void WriteNumber(Utf8JsonWriter json, string name, long value)
    {
        if (value != 0)
        {
            json.WriteNumber(name, value);
        }
    }

    private static void WriteRanges(Utf8JsonWriter json, string name, List<(ByteString Key, ByteString End)> ranges)
    {
        if (ranges.Count == 0)
        {
            return;
        }

        json.WriteStartArray(name);
        foreach (var (key, end) in ranges.Take(MaxRanges))
        {
            json.WriteStartArray();
            json.WriteStringValue(Text(key));
            if (!end.IsEmpty)
            {
                json.WriteStringValue(Text(end));
            }

            json.WriteEndArray();
        }

        json.WriteEndArray();
        if (ranges.Count > MaxRanges)
        {
            json.WriteNumber($"{name} in all", ranges.Count);
        }
    }

    /// <summary>Truncates an implausibly long name. Denied requests are also logged, and any client can send one.</summary>
    public static string Short(string name) => name.Length <= MaxBytes ? name : $"{name[..MaxBytes]}… ({name.Length} characters)";

    /// <summary>A key as text if it is valid UTF-8, otherwise as hexadecimal after \x. A leading backslash in text is doubled to keep the two distinct.</summary>
    /// <remarks>The key of an index's entry contains a value, and ends before it.</remarks>
    public static string Text(ByteString bytes)
    {
        bytes = OrleansKeys.WithoutIndexedValue(bytes);
        var shown = bytes.Span[..Math.Min(bytes.Length, MaxBytes)];
        var text = !Utf8.IsValid(shown) ? $"\\x{Convert.ToHexString(shown)}"
            : shown.Length > 0 && shown[0] == '\\' ? "\\" + Encoding.UTF8.GetString(shown)
            : Encoding.UTF8.GetString(shown);
        return shown.Length == bytes.Length ? text : $"{text}… ({bytes.Length} bytes)";
    }
}
