using System.Globalization;
using System.Text.Json.Nodes;
using Granary.Api;
using Granary.Client;
using Granary.Protos;
using Granary.Protos.Admin;
using Grpc.Core;
using Spectre.Console;

namespace Granary.Server.Commands;

/// <summary>The status of one server, as a table or as JSON.</summary>
/// <param name="Address">The server's URL.</param>
/// <param name="Status">Its response.</param>
/// <param name="GranaryVersion">Its Granary version; null for etcd and for a release that does not report it.</param>
/// <param name="ClusterVersion">The version that all its members support; null in the same cases.</param>
internal sealed record StatusReport(string Address, StatusResponse Status, string? GranaryVersion, int? ClusterVersion)
{
    /// <summary>The state of its backup; null if it does not report one. A lagging backup does not make a server unhealthy, because a restart would not help.</summary>
    public BackupStatusResponse? Backup { get; init; }

    /// <summary>If the server holds an upgrade, the cluster version that its release supports; otherwise null.</summary>
    public string? HeldBackVersion { get; init; }

    /// <summary>The name of the member that it considers the leader; null if that is unknown.</summary>
    public string? LeaderName { get; init; }

    /// <summary>What takes the space of its disk; null if it has none, or does not report that.</summary>
    public DiskUsage? Disk { get; init; }

    public bool IsHealthy => Status.Errors.Count == 0;

    /// <summary>Asks a server. Granary returns its versions in trailers if the request has a header for that.</summary>
    public static Task<StatusReport> Of(RemoteServer server, CancellationToken cancellationToken) => server.Calls.Invoke(
        async (invoker, options) =>
        {
            options.Headers!.Add(ProductVersion.MetadataKey, ProductVersion.Granary);
            options.Headers.Add(DiskUsage.MetadataKey, "1");
            using var call = new Maintenance.MaintenanceClient(invoker).StatusAsync(new StatusRequest(), options);
            var status = await call.ResponseAsync;
            var trailers = call.GetTrailers();
            var isKnown = int.TryParse(trailers.GetValue(ProductVersion.ClusterMetadataKey), CultureInfo.InvariantCulture, out var cluster);
            return new StatusReport(server.Address, status, trailers.GetValue(ProductVersion.MetadataKey), isKnown ? cluster : null)
            {
                HeldBackVersion = trailers.GetValue(ProductVersion.HoldMetadataKey),
                Disk = DiskUsage.Decode(trailers.GetValue(DiskUsage.MetadataKey)),
            };
        },
        cancellationToken);

    /// <summary>Asks a server for the state of its backup. Returns null if it does not report that, as an earlier release or to a user above a request rate.</summary>
    public static async Task<BackupStatusResponse?> BackupOf(RemoteServer server, CancellationToken cancellationToken)
    {
        try
        {
            return await server.Calls.Invoke(
                static async (invoker, options) => await new BackupAdmin.BackupAdminClient(invoker).BackupStatusAsync(new BackupStatusRequest(), options), cancellationToken);
        }
        catch (GranaryException exception) when (exception.StatusCode != StatusCode.Cancelled)
        {
            return null;
        }
    }

    /// <summary>Returns the JSON for a server whose details are unavailable.</summary>
    public static string BriefJson(string endpoint, string? error) => new JsonObject
    {
        ["endpoint"] = endpoint,
        ["healthy"] = error is null,
        ["errors"] = error is null ? new JsonArray() : new JsonArray((JsonNode)error),
    }.ToJsonString();

    public Table ToTable()
    {
        var table = new Table().Border(TableBorder.Rounded).HideHeaders().AddColumns("field", "value");
        Row("endpoint", new Text(Address));
        Row("health", new Markup(IsHealthy ? "[green]healthy[/]" : string.Join('\n', Status.Errors.Select(static error => $"[red]{Markup.Escape(error.Trim())}[/]"))));
        Row("member", new Text(Hex(Status.Header.MemberId)));
        Row("leader", new Text(DescribeLeader()));
        Row("cluster", new Text(Hex(Status.Header.ClusterId)));
        if (GranaryVersion is not null)
        {
            Row("Granary version", new Text(GranaryVersion));
        }

        if (ClusterVersion is { } cluster)
        {
            Row("cluster version", new Text(cluster.ToString(CultureInfo.InvariantCulture)));
        }

        if (HeldBackVersion is { } supported)
        {
            Row("upgrade", new Markup($"[yellow]held by --hold-upgrade[/]; this release supports version {Markup.Escape(supported)}"));
        }

        Row("etcd version", new Text($"{Status.Version} (storage {Status.StorageVersion})"));
        Row("revision", new Text(Status.Header.Revision.ToString("N0", CultureInfo.InvariantCulture)));
        Row("term, index", new Text($"{Status.RaftTerm}, {Status.RaftAppliedIndex}"));
        Row("store", new Text($"{ByteSize.Text(Status.DbSize)}, of which {ByteSize.Text(Status.DbSizeInUse)} in use"));
        Row("quota", new Markup(Quota()));
        if (Disk is not null)
        {
            Row("disk", new Text(DescribeDisk(Disk)));
        }

        if (Backup is not null)
        {
            Row("backup", new Markup(DescribeBackup(Backup)));
        }

        return table;

        void Row(string field, Spectre.Console.Rendering.IRenderable value) => table.AddRow(new Markup($"[grey]{field}[/]"), value);
    }

    public string ToJson() => new JsonObject
    {
        ["endpoint"] = Address,
        ["healthy"] = IsHealthy,
        ["errors"] = new JsonArray([.. Status.Errors.Select(static error => (JsonNode)error.Trim())]),
        ["memberId"] = Hex(Status.Header.MemberId),
        ["leaderId"] = Status.Leader == 0 ? null : Hex(Status.Leader),
        ["clusterId"] = Hex(Status.Header.ClusterId),
        ["version"] = Status.Version,
        ["granaryVersion"] = GranaryVersion,
        ["clusterVersion"] = ClusterVersion,
        ["upgradeHeld"] = HeldBackVersion is not null,
        ["storageVersion"] = Status.StorageVersion,
        ["revision"] = Status.Header.Revision,
        ["term"] = Status.RaftTerm,
        ["index"] = Status.RaftAppliedIndex,
        ["dbSize"] = Status.DbSize,
        ["dbSizeInUse"] = Status.DbSizeInUse,
        ["dbSizeQuota"] = Status.DbSizeQuota,
        ["disk"] = Disk is null ? null : new JsonObject
        {
            ["totalBytes"] = Disk.TotalBytes,
            ["freeBytes"] = Disk.FreeBytes,
            ["reserveBytes"] = Disk.ReserveBytes,
            ["storeBytes"] = Disk.StoreBytes,
            ["logBytes"] = Disk.LogBytes,
            ["retainedLogBytes"] = Disk.RetainedLogBytes,
            ["otherBytes"] = Disk.OtherBytes,
        },
        ["backup"] = Backup is not { Enabled: true } backup ? null : new JsonObject
        {
            ["url"] = backup.Url,
            ["lagSeconds"] = backup.LagSeconds,
            ["revision"] = backup.Revision,
            ["errors"] = new JsonArray([.. backup.Errors.Select(static error => (JsonNode)error)]),
        },
    }.ToJsonString();

    private static string Hex(ulong id) => id.ToString("x", CultureInfo.InvariantCulture);

    private static string DescribeDisk(DiskUsage disk)
    {
        var free = disk.TotalBytes == 0
            ? "no size limit"
            : $"{ByteSize.Text(disk.FreeBytes)} of {ByteSize.Text(disk.TotalBytes)} free; writes need {ByteSize.Text(disk.ReserveBytes)}";
        (string Name, long Bytes)[] parts =
        [
            ("stores", disk.StoreBytes),
            ("log and garbage", disk.LogBytes),
            ("log for lagging members", disk.RetainedLogBytes),
            ("other files", disk.OtherBytes),
        ];
        var used = parts.Where(static part => part.Bytes > 0).Select(static part => $"{part.Name}: {ByteSize.Text(part.Bytes)}");
        return string.Join('\n', used.Prepend(free));
    }

    private static string DescribeBackup(BackupStatusResponse backup)
    {
        if (!backup.Enabled)
        {
            return "off";
        }

        var lag = $"[{(backup.LagSeconds <= backup.IntervalSeconds ? "green" : "red")}]lag {backup.LagSeconds.ToString("0.#", CultureInfo.InvariantCulture)} s[/]";
        var reach = backup.Revision > 0 ? $"restorable up to revision {Reports.Count(backup.Revision)}" : "nothing is known to be restorable yet";
        string[] lines = [$"{lag}, {reach}", Markup.Escape(backup.Url), .. backup.Errors.Select(static error => $"[red]{Markup.Escape(error)}[/]")];
        return string.Join('\n', lines.Where(static line => line.Length > 0));
    }

    private string DescribeLeader()
    {
        if (Status.Leader == 0)
        {
            return "none";
        }

        var leader = LeaderName is null ? Hex(Status.Leader) : $"{LeaderName} ({Hex(Status.Leader)})";
        return Status.Leader == Status.Header.MemberId ? $"{leader}, this member" : leader;
    }

    private string Quota()
    {
        if (Status.DbSizeQuota <= 0)
        {
            return "none";
        }

        // etcd counts its free pages too.
        var used = (double)(GranaryVersion is null ? Status.DbSize : Status.DbSizeInUse) / Status.DbSizeQuota;
        var color = used < 0.6 ? "green" : used < 0.8 ? "yellow" : "red";
        return $"[{color}]{used.ToString("P1", CultureInfo.InvariantCulture)}[/] of {ByteSize.Text(Status.DbSizeQuota)}";
    }
}
