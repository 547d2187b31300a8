using System.Globalization;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos;
using Spectre.Console;

namespace Granary.Server.Commands;

/// <summary>The health of all members of a cluster, in one table.</summary>
internal static class MembersStatus
{
    // For each member, so that one that hangs does not hide the others.
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    /// <summary>Returns the table, or null if the cluster has one member.</summary>
    public static async Task<Table?> Of(RemoteServer server, Func<string, EndpointOptions> optionsFor, CancellationToken cancellationToken)
    {
        var members = (await server.Calls.Invoke(UnaryMethods.MemberList, new MemberListRequest(), cancellationToken)).Members;
        if (members.Count < 2)
        {
            return null;
        }

        var rows = await Task.WhenAll(members.OrderBy(static member => member.Name, StringComparer.Ordinal).Select(member => Fetch(member, optionsFor, cancellationToken)));
        var newest = rows.Max(static row => (long)(row.Report?.Status.RaftAppliedIndex ?? 0));
        var table = new Table().Border(TableBorder.Rounded).AddColumns("member", "name", "endpoint", "role", "term", "index", "lag", "revision", "version", "health");
        foreach (var (member, url, report, error) in rows)
        {
            var status = report?.Status;
            table.AddRow(
                new Text(member.ID.ToString("x", CultureInfo.InvariantCulture)),
                new Text(member.Name),
                new Text(url),
                new Text(IsWitness(member) ? "witness" : status is null ? "" : status.Leader == member.ID ? "leader" : member.IsLearner ? "learner" : "follower"),
                new Text(status?.RaftTerm.ToString(CultureInfo.InvariantCulture) ?? ""),
                new Text(status?.RaftAppliedIndex.ToString(CultureInfo.InvariantCulture) ?? ""),
                new Text(status is null ? "" : (newest - (long)status.RaftAppliedIndex).ToString(CultureInfo.InvariantCulture)),
                new Text(status?.Header.Revision.ToString("N0", CultureInfo.InvariantCulture) ?? ""),
                new Text($"{report?.GranaryVersion}{(report?.HeldBackVersion is null ? "" : " (held)")}"),
                new Markup(IsWitness(member) ? "[grey]not checked[/]" : error is null ? "[green]healthy[/]" : $"[red]{Markup.Escape(error)}[/]"));
        }

        return table;
    }

    // A member gets its name when it starts, and only a witness has no client URLs then.
    private static bool IsWitness(Protos.Member member) => member is { Name.Length: > 0, ClientURLs.Count: 0 };

    private static async Task<(Protos.Member Member, string Url, StatusReport? Report, string? Error)> Fetch(
        Protos.Member member, Func<string, EndpointOptions> optionsFor, CancellationToken cancellationToken)
    {
        if (member.ClientURLs is not [var url, ..])
        {
            return (member, "", null, "not started");
        }

        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(Timeout);
        try
        {
            using var one = RemoteServer.Open(optionsFor(url));
            var report = await StatusReport.Of(one, timeout.Token);
            return (member, url, report, report.IsHealthy ? null : string.Join(", ", report.Status.Errors.Select(static text => text.Trim())));
        }
        catch (Exception exception) when (exception is GranaryException or OperationCanceledException)
        {
            return (member, url, null, "does not respond");
        }
    }
}
