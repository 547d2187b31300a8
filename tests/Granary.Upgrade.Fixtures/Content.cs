using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Granary.Protos.Admin;
using Grpc.Core;

namespace Granary.Upgrade.Fixtures;

/// <summary>Reads everything that a server holds through its API, as lines of text. Long lists and large values appear as their SHA-256.</summary>
/// <param name="server">The server's channel, with credentials if it needs them.</param>
/// <param name="cancellationToken">Cancels the calls.</param>
public sealed class Content(CallInvoker server, CancellationToken cancellationToken)
{
    private const int MaxListedLines = 64;
    private const int MaxListedBytes = 40;

    private static readonly ByteString AllKeys = ByteString.CopyFrom(0);

    private readonly KV.KVClient _kv = new(server);

    /// <summary>The first line of <see cref="ReadData"/>.</summary>
    public static string RevisionLine(long revision) => $"revision {revision}";

    /// <summary>Omits the lines with cluster and member IDs, which differ between members and after a restore.</summary>
    public static IEnumerable<string> WithoutIds(IEnumerable<string> lines) =>
        lines.Where(static line => line.Split(' ')[0] is not ("cluster" or "member"));

    /// <summary>Everything, from a server that has all the APIs.</summary>
    public async Task<List<string>> ReadAll() => [.. await ReadData(), .. await ReadAuth(), .. await ReadLimits()];

    /// <summary>Identity, alarms, leases, the key-values at every readable revision, and the watch events since the compacted revision.</summary>
    public async Task<List<string>> ReadData()
    {
        var header = (await _kv.RangeAsync(new RangeRequest { Key = AllKeys }, cancellationToken: cancellationToken)).Header;
        List<string> lines = [RevisionLine(header.Revision), $"cluster {header.ClusterId:x} member {header.MemberId:x}"];
        var members = await new Cluster.ClusterClient(server).MemberListAsync(new MemberListRequest(), cancellationToken: cancellationToken);

        // Loopback URLs come from the flags of the process, not from its data.
        lines.AddRange(members.Members.Select(static member => $"member {member.ID:x} peer URLs [{string.Join(' ', member.PeerURLs.Where(static url => !new Uri(url).IsLoopback))}]"));
        var alarms = await new Maintenance.MaintenanceClient(server).AlarmAsync(new AlarmRequest(), cancellationToken: cancellationToken);
        lines.AddRange(alarms.Alarms.Select(static alarm => $"alarm {alarm.Alarm} of member {alarm.MemberID:x}"));
        lines.AddRange(await ReadLeases());

        var compacted = await ReadCompactedRevision();
        lines.Add($"compacted revision {compacted}");
        for (var revision = compacted; revision <= header.Revision; revision++)
        {
            var range = await _kv.RangeAsync(new RangeRequest { Key = AllKeys, RangeEnd = AllKeys, Revision = revision }, cancellationToken: cancellationToken);
            var isListed = revision == compacted || revision == header.Revision;
            lines.AddRange(Section($"keys at revision {revision}", [.. range.Kvs.Select(Text)], isListed));
        }

        foreach (var events in (await ReadEvents(compacted, header.Revision)).GroupBy(static change => change.Kv.ModRevision))
        {
            lines.AddRange(Section($"events of revision {events.Key}", [.. events.Select(Text)]));
        }

        return lines;
    }

    /// <summary>The authentication status, users and roles.</summary>
    public async Task<List<string>> ReadAuth()
    {
        var auth = new Auth.AuthClient(server);
        var status = await auth.AuthStatusAsync(new AuthStatusRequest(), cancellationToken: cancellationToken);
        List<string> lines = [$"authentication {(status.Enabled ? "on" : "off")}, auth revision {status.AuthRevision}"];
        foreach (var name in (await auth.UserListAsync(new AuthUserListRequest(), cancellationToken: cancellationToken)).Users)
        {
            var user = await auth.UserGetAsync(new AuthUserGetRequest { Name = name }, cancellationToken: cancellationToken);
            lines.Add($"user {name} roles [{string.Join(' ', user.Roles)}]");
        }

        foreach (var name in (await auth.RoleListAsync(new AuthRoleListRequest(), cancellationToken: cancellationToken)).Roles)
        {
            var role = await auth.RoleGetAsync(new AuthRoleGetRequest { Role = name }, cancellationToken: cancellationToken);
            lines.AddRange(Section($"permissions of role {name}", [.. role.Perm.Select(static grant => $"{grant.PermType} {Text(grant.Key)} to {Text(grant.RangeEnd)}")]));
        }

        return lines;
    }

    private async Task<IEnumerable<string>> ReadLimits()
    {
        var admin = new KeyspaceAdmin.KeyspaceAdminClient(server);
        var response = await admin.LimitListAsync(new LimitListRequest(), cancellationToken: cancellationToken);
        return response.Limits.Select(static status => $"limit {status.Limit}");
    }

    private async Task<List<string>> ReadLeases()
    {
        var client = new Lease.LeaseClient(server);
        List<string> lines = [];
        foreach (var id in (await client.LeaseLeasesAsync(new LeaseLeasesRequest(), cancellationToken: cancellationToken)).Leases.Select(static lease => lease.ID).Order())
        {
            var lease = await client.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = id, Keys = true }, cancellationToken: cancellationToken);
            lines.AddRange(Section($"keys of lease {id} with TTL {lease.GrantedTTL}", [.. lease.Keys.Select(Text).Order(StringComparer.Ordinal)]));
        }

        return lines;
    }

    // Every fixture has been compacted, so a watch from revision 1 is canceled with the compacted revision.
    private Task<long> ReadCompactedRevision() => WatchUntil(1, static response => response.CompactRevision);

    private async Task<List<Event>> ReadEvents(long first, long last)
    {
        List<Event> events = [];
        await WatchUntil(first, response =>
        {
            events.AddRange(response.Events);
            return events is [.., var newest] && newest.Kv.ModRevision >= last ? last : 0;
        });
        return events;
    }

    /// <summary>Watches all keys until a response yields a revision other than 0, and returns that revision.</summary>
    private async Task<long> WatchUntil(long start, Func<WatchResponse, long> handle)
    {
        using var watch = new Watch.WatchClient(server).Watch(cancellationToken: cancellationToken);
        await watch.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = AllKeys, RangeEnd = AllKeys, StartRevision = start, PrevKv = true } }, cancellationToken);
        while (await watch.ResponseStream.MoveNext(cancellationToken))
        {
            if (handle(watch.ResponseStream.Current) is not 0 and var revision)
            {
                return revision;
            }

            if (watch.ResponseStream.Current.Canceled)
            {
                break;
            }
        }

        throw new InvalidOperationException($"The watch from revision {start} ended early.");
    }

    private static IEnumerable<string> Section(string title, List<string> lines, bool isListed = true) => isListed && lines.Count <= MaxListedLines
        ? [$"{title}: {lines.Count}", .. lines.Select(static line => "  " + line)]
        : [$"{title}: {lines.Count}, {Digest(Encoding.UTF8.GetBytes(string.Join('\n', lines)))}"];

    private static string Text(Event change) => $"{change.Type} {Text(change.Kv)}" + (change.PrevKv is { } previous ? $"; previous {Text(previous)}" : "");

    private static string Text(KeyValue kv) =>
        $"{Text(kv.Key)} = {Text(kv.Value)} create {kv.CreateRevision} mod {kv.ModRevision} version {kv.Version} lease {kv.Lease}";

    private static string Text(ByteString bytes) => bytes.Length > MaxListedBytes
        ? $"({bytes.Length} bytes, {Digest(bytes.Span)})"
        : $"\"{string.Concat(bytes.Select(static b => b is >= 0x20 and < 0x7f ? ((char)b).ToString() : "\\x" + b.ToString("x2", CultureInfo.InvariantCulture)))}\"";

    private static string Digest(ReadOnlySpan<byte> bytes) => "sha256 " + Convert.ToHexStringLower(SHA256.HashData(bytes))[..32];
}
