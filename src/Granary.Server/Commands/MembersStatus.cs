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
        var members = (await server.Calls.Ask(UnaryMethods.MemberList, new MemberListRequest(), cancellationToken)).Members;
        if (members.Count < 2)
        {
            return null;
        }

        var rows = await Task.WhenAll(members.OrderBy(static member => member.Name, StringComparer.Ordinal).Select(member => Fetch(member, optionsFor, cancellationToken)));
        var newest = rows.Max(static row => (long)(row.Status?.RaftAppliedIndex ?? 0));
        var table = new Table().Border(TableBorder.Rounded).AddColumns("member", "name", "endpoint", "role", "term", "index", "lag", "revision", "health");
        foreach (var (member, url, status, error) in rows)
        {
            table.AddRow(
                new Text(member.ID.ToString("x", CultureInfo.InvariantCulture)),
                new Text(member.Name),
                new Text(url),
                new Text(status is null ? "" : status.Leader == member.ID ? "leader" : member.IsLearner ? "learner" : "follower"),
                new Text(status?.RaftTerm.ToString(CultureInfo.InvariantCulture) ?? ""),
                new Text(status?.RaftAppliedIndex.ToString(CultureInfo.InvariantCulture) ?? ""),
                new Text(status is null ? "" : (newest - (long)status.RaftAppliedIndex).ToString(CultureInfo.InvariantCulture)),
                new Text(status?.Header.Revision.ToString("N0", CultureInfo.InvariantCulture) ?? ""),
                new Markup(error is null ? "[green]healthy[/]" : $"[red]{Markup.Escape(error)}[/]"));
        }

        return table;
    }

    private static async Task<(Protos.Member Member, string Url, StatusResponse? Status, string? Error)> Fetch(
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
            var status = await one.Calls.Ask(UnaryMethods.Status, new StatusRequest(), timeout.Token);
            return (member, url, status, status.Errors.Count == 0 ? null : string.Join(", ", status.Errors.Select(static text => text.Trim())));
        }
        catch (Exception exception) when (exception is GranaryException or OperationCanceledException)
        {
            return (member, url, null, "does not respond");
        }
    }
}
